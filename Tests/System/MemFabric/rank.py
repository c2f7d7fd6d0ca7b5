"""rank.py ROLE STORE_URL [owner] is one rank with MemFabric's real transfer engine. It makes the calls that SGLang
makes.

Each line of its input is an order in JSON, and each answer is a line that begins with "answer". MemFabric logs to the
same output. With `owner`, the rank first opens the store, as rank 0 of a prefill group does.
"""

import ctypes
import json
import mmap
import os
import sys

import memfabric_hybrid

SIZE = 2 << 20


def answer(value):
    # MemFabric's threads cannot write into the middle of a single write.
    os.write(sys.stdout.fileno(), f"\nanswer {json.dumps(value)}\n".encode())


def main(role, store, owner=None):
    if owner:
        memfabric_hybrid.create_config_store(store)
    engine = memfabric_hybrid.TransferEngine()
    early_port = engine.get_rpc_port()
    if engine.initialize(store, f"127.0.0.1:{early_port}", role, 0, engine.TransDataOpType.SDMA):
        sys.exit("the transfer engine cannot be initialized")
    memory = mmap.mmap(-1, SIZE)
    address = ctypes.addressof(ctypes.c_char.from_buffer(memory))
    if engine.batch_register_memory([address], [SIZE]):
        sys.exit("the memory cannot be registered")
    answer({"early_port": early_port, "port": early_port or engine.get_rpc_port(), "address": address})
    for order in map(json.loads, sys.stdin):
        if "write" in order:
            text = order["write"].encode()
            memory[:len(text)] = text
            answer(engine.batch_transfer_sync_write(f"127.0.0.1:{order['port']}", [address], [order["address"]],
                                                    [len(text)]))
        else:
            answer(memory[:order["read"]].decode())


main(*sys.argv[1:])
