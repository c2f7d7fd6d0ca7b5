"""The config.json of each model, reduced to what SGLang's resolution reads. The sources are copies, not originals."""

COMMON = dict(
    dtype="bfloat16", vocab_size=154880, num_attention_heads=64, num_key_value_heads=64, kv_lora_rank=512,
    v_head_dim=256, intermediate_size=12288, moe_intermediate_size=2048, first_k_dense_replace=3, n_shared_experts=1,
    num_experts_per_tok=8, num_nextn_predict_layers=1, index_topk=2048, index_n_heads=32, index_head_dim=128)

# Source: the defaults of GlmMoeDsaConfig in transformers.
GLM_5_1 = dict(
    COMMON, architectures=["GlmMoeDsaForCausalLM"], model_type="glm_moe_dsa", num_hidden_layers=78, hidden_size=6144,
    n_routed_experts=256, q_lora_rank=2048, qk_nope_head_dim=192, qk_rope_head_dim=64, max_position_embeddings=202752)

# Four layers share one indexer. Source: several public tests that quote the file of zai-org/GLM-5.2.
GLM_5_2 = dict(
    GLM_5_1, max_position_embeddings=1048576, index_topk_freq=4, index_skip_topk_offset=3,
    index_share_for_mtp_iteration=True, indexer_types=["full"] * 2 + ["full", "shared", "shared", "shared"] * 19)

# Sources: configs/glm5_next.py of SGLang 1.0.1, and build_tiny_model.py of vLLM-Ascend.
SPARSE = list(range(3, 45, 4))
FLASH = dict(
    architectures=["Glm5NextForConditionalGeneration"], model_type="glm5_next",
    vision_config=dict(model_type="glm5_next_vision", depth=24, hidden_size=1024, num_heads=16, swiglu_limit=10.0),
    text_config=dict(
        COMMON, model_type="glm5_next_text", num_hidden_layers=45, hidden_size=4096, n_routed_experts=288,
        q_lora_rank=1536, qk_nope_head_dim=256, qk_rope_head_dim=0, max_position_embeddings=1048576, index_kpool=4,
        mhc=True, layer_types=["deepseek_sparse_attention" if n in SPARSE else "linear_attention" for n in range(45)],
        linear_attn_config=dict(num_heads=64, head_dim=128, short_conv_kernel_size=4, full_attn_layers=SPARSE,
                                kda_layers=[n for n in range(45) if n not in SPARSE])))

# GLM-5.3 has the shape of GLM-5.2. Source: radixark/miles#3240.
SHAPES = {"GLM-5.1": GLM_5_1, "GLM-5.2": GLM_5_2, "GLM-5.3": GLM_5_2, "GLM-5.3-Flash": FLASH}
