// The compile cache of an engine, and the weights in the page cache of this machine's kernel.

import Base
import EventLoop
import Glibc
import Host
import Planning
import Supervision
import Testing

@testable import Engines

extension EnginesTests {
    @Suite struct CacheTests {
        @Test func `an engine gets the compile cache, except where the operator has chosen`() throws {
            let bench = try Workbench()
            let script =
                "touch $ASCEND_CACHE_PATH/made; echo $SGLANG_CACHE_DIR "
                + "${TRITON_CACHE_DIR-none} ${TORCHAIR_CACHE_HOME-none} > \(bench.state)/seen"
            let spec = bench.spec(
                ["/bin/sh", "-c", script], environment: [NamedValue("SGLANG_CACHE_DIR", "/own")],
                unset: ["TORCHAIR_CACHE_HOME"])
            bench.host.launch(bench.shard, spec, .command([]), compileCache: "1")
            #expect(bench.runToEnd())
            #expect(try Files.text("\(bench.state)/seen") == "/own none none\n")
            #expect(Files.exists("\(bench.state)/compile-cache/since-1/made"))
        }

        @Test func `only older caches of the agent are removed, and no link is followed`() throws {
            let bench = try Workbench()
            let parent = "\(bench.state)/compile-cache"
            for name in ["since-1", "since-2", "own/kernels"] {
                try Files.makeDirectories("\(parent)/\(name)")
            }
            try #require(symlink("\(parent)/own", "\(parent)/since-1/link") == 0)
            try CompileCache(state: bench.state, name: "2").removeOthers()
            #expect(try Files.list(parent).map(\.name) == ["own", "since-2"])
            #expect(Files.exists("\(parent)/own/kernels"))
        }

        @Test(
            arguments: [
                ([:], 921_600),
                (
                    [
                        "/proc/self/cgroup": "0::/system.slice/a.service\n",
                        "/sys/fs/cgroup/system.slice/a.service/memory.max": "max\n",
                        "/sys/fs/cgroup/system.slice/memory.high": "5000\n",
                        "/sys/fs/cgroup/system.slice/memory.current": "4000\n",
                        "/sys/fs/cgroup/system.slice/memory.stat":
                            "active_file 1000\ninactive_file 2000\n",
                    ], 3600
                ),
                (
                    [
                        "/proc/self/cgroup": "5:cpu:/x\n4:memory:/docker/1\n0::/\n",
                        "/sys/fs/cgroup/memory/memory.limit_in_bytes": "3000\n",
                        "/sys/fs/cgroup/memory/memory.usage_in_bytes": "2000\n",
                        "/sys/fs/cgroup/memory/memory.stat":
                            "inactive_file 1\ntotal_inactive_file 1000\n",
                    ], 1800
                ),
            ] as [([String: String], Int)])
        func `the host and every cgroup limit the room`(files: [String: String], room: Int) {
            let host = "MemFree:  1 kB\nMemAvailable:    1000 kB\n"
            #expect(pageCacheRoom { $0 == "/proc/meminfo" ? host : files[$0] } == room)
        }

        @Test(arguments: [true, false])
        func `cold weights are read only if they fit`(fits: Bool) throws {
            let bytes = (65 << 20) + 1
            var seen: [CachedWeights] = []
            // A kernel may evict pages although memory is free, as DAMON does every few seconds.
            for _ in 1...3 {
                seen = try warmColdWeights(bytes: bytes, roomBytes: fits ? bytes : bytes - 1)
                #expect(seen.first?.totalBytes == bytes && seen.first?.cachedBytes == 0)
                if !fits || seen.last?.cachedBytes == bytes { break }
            }
            #expect(seen.last?.cachedBytes == (fits ? bytes : 0))
        }

        /// The reports of one pass over new files.
        private func warmColdWeights(bytes: Int, roomBytes: Int) throws -> [CachedWeights] {
            // A file system in memory, as /tmp may be, does not cache the holes of a file.
            let directory = "/var/tmp/glm-weights-\(getpid())"
            try Files.makeDirectories(directory)
            defer { try? Files.removeTree(directory) }
            for name in ["model.safetensors", "model.onnx"] {
                try OpenFile("\(directory)/\(name)", .replace).truncate(toBytes: bytes)
            }
            var seen: [CachedWeights] = []
            try WarmingPass(directory).warm(roomBytes: roomBytes) { seen.append($0) }
            return seen
        }
    }
}
