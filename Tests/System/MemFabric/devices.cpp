// Replaces the device layer of MemFabric (hybm_*), so that its real transfer engine runs without an NPU. It is compiled
// with the headers of a wheel and preloaded. The "memory of a die" is that of the process, and a copy is a write into
// another process. So it shows how the engines find each other, but not how the memory of NPUs is mapped.

#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <cstring>
#include <sys/uio.h>
#include <type_traits>
#include <unistd.h>

#include <hybm.h>
#include <hybm_big_mem.h>
#include <hybm_data_op.h>

namespace {

// An address in another process. Addresses need only 48 bits; the others are the index into `owners`.
constexpr int addressBits = 48;
pid_t owners[1 << 15];
uint64_t imports = 0;

// What one engine tells the others about itself or about its memory. From 1.3.0 on, the engine checks the first three.
struct Slice {
    uint64_t magic = 0xaabb1234ffffee00, format = 1;
    uint32_t rank;
    pid_t owner = getpid();
    uint64_t address = 0, size = 0;
};

// The description is an array in old versions, and a pointer in new ones.
template <typename Info> void describe(const Slice &slice, Info &info) {
    if constexpr (std::is_pointer_v<decltype(info.desc)>) info.desc = new uint8_t[sizeof slice];
    memcpy(info.desc, &slice, sizeof slice);
    info.descLen = sizeof slice;
}

int32_t copy(void *source, void *destination, uint64_t size) {
    // A test makes this file to let one write fail.
    if (auto order = getenv("GLM_LAB_FAILED_WRITE"); order && unlink(order) == 0) return -1;
    auto address = reinterpret_cast<uint64_t>(destination);
    iovec from{source, size}, to{reinterpret_cast<void *>(address & ((1ULL << addressBits) - 1)), size};
    return process_vm_writev(owners[address >> addressBits], &from, 1, &to, 1, 0) == ssize_t(size) ? 0 : -1;
}

}  // namespace

extern "C" {

int32_t hybm_init(uint16_t, uint64_t) { return 0; }
void hybm_uninit() {}
hybm_entity_t hybm_create_entity(uint16_t, const hybm_options *options, uint32_t) {
    return new Slice{.rank = options->rankId};
}
void hybm_destroy_entity(hybm_entity_t, uint32_t) {}
int32_t hybm_reserve_mem_space(hybm_entity_t, uint32_t) { return 0; }
int32_t hybm_unreserve_mem_space(hybm_entity_t, uint32_t) { return 0; }
void *hybm_get_memory_ptr(hybm_entity_t, hybm_mem_type) { return nullptr; }
int32_t hybm_mmap(hybm_entity_t, uint32_t) { return 0; }
int32_t hybm_transport_connect(hybm_entity_t, const uint32_t *, uint32_t, uint32_t) { return 0; }
int32_t hybm_remove_imported(hybm_entity_t, uint32_t, uint32_t) { return 0; }
int32_t hybm_wait(hybm_entity_t) { return 0; }
void hybm_export_info_free(hybm_exchange_info *) {}

hybm_mem_slice_t hybm_register_local_memory(hybm_entity_t entity, const void *address, uint64_t size, uint32_t) {
    return new Slice{.rank = static_cast<Slice *>(entity)->rank, .address = uint64_t(address), .size = size};
}
#ifdef HYBM_GET_SLICE_GVA
void *hybm_get_slice_va(hybm_entity_t, hybm_mem_slice_t slice, uint32_t) {
#else
void *hybm_get_slice_va(hybm_entity_t, hybm_mem_slice_t slice) {
#endif
    return reinterpret_cast<void *>(static_cast<Slice *>(slice)->address);
}
uint64_t hybm_get_slice_size(hybm_entity_t, hybm_mem_slice_t slice) { return static_cast<Slice *>(slice)->size; }

int32_t hybm_export_slice_size(hybm_entity_t, size_t *size) {
    *size = sizeof(Slice);
    return 0;
}

int32_t hybm_export(hybm_entity_t entity, hybm_mem_slice_t slice, uint32_t, hybm_exchange_info *info) {
    describe(*static_cast<Slice *>(slice ? slice : entity), *info);
    return 0;
}

int32_t hybm_import(hybm_entity_t, const hybm_exchange_info infos[], uint32_t count, void *addresses[], uint32_t) {
    for (uint32_t index = 0; addresses && index < count; index++) {
        Slice slice;
        memcpy(&slice, infos[index].desc, sizeof slice);
        owners[++imports] = slice.owner;
        addresses[index] = reinterpret_cast<void *>(imports << addressBits | slice.address);
    }
    return 0;
}

int32_t hybm_data_copy(hybm_entity_t, hybm_copy_params *params, hybm_data_copy_direction, void *, uint32_t) {
    return copy(params->src, params->dest, params->dataSize);
}

int32_t hybm_data_batch_copy(hybm_entity_t, hybm_batch_copy_params *params, hybm_data_copy_direction, void *,
    uint32_t) {
    for (uint32_t index = 0; index < params->batchSize; index++) {
        if (copy(params->sources[index], params->destinations[index], params->dataSizes[index])) return -1;
    }
    return 0;
}
}
