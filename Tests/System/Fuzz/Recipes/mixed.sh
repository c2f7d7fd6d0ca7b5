Model: Big-2 Hardware: Atlas 800I A3 Cards: 16 Quantization: W8A8
echo performance | tee /sys/devices/system/cpu/cpu*/cpufreq/scaling_governor
sysctl -w vm.swappiness=0
unset http_proxy
source /opt/env.sh
export HCCL_SOCKET_IFNAME=<network-interface>
export PATH=/opt/bin:$PATH
WEIGHTS=${WEIGHTS:-/models/big}
ASCEND_RT_VISIBLE_DEVICES=0,1,2,3 nohup python3 -m sglang.launch_server \
  --model-path $WEIGHTS --host 127.0.0.1 --port 6000 --tp-size $(((1 + 3) * 2)) --nnodes 2 > log 2>&1 &
python -m sglang.bench_serving --host 127.0.0.1 --port 6000 --num-prompts 8
