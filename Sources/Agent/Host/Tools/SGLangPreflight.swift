// Tries the first steps of an engine's start with its Python and environment: the imports, SGLang's own argument
// parser, and its own loaders of the configuration and the tokenizer. No engine starts, and no die is opened. The check
// takes as long as the import of SGLang.

public import Ascend
import Base
import EventLoop

extension SGLangFinder {
    /// Tries an engine's command: `python3 -m sglang.launch_server …`. The result is the steps that have failed.
    public func preflight(
        _ argv: [String], source: [String], within limit: Duration,
        completion: @escaping (Fact<[SoftwareFault]>) -> Void
    ) {
        guard let python = argv.first, Array(argv.dropFirst().prefix(2)) == Self.module else {
            let gap = Gap(.notAsked, "the command", "it does not start sglang.launch_server")
            return runner.loop.soon { completion(.unknown(gap)) }
        }
        run([python, "-c", Self.program] + argv.dropFirst(3), source, limit) { result in
            if case .success(let result) = result, result.exit == .exited(code: Self.notFoundCode) {
                return completion(.known([SoftwareFault(.python, "\(python) \(result.ending)")]))
            }
            completion(Self.fact(result, "the preflight by \(python)"))
        }
    }

    /// Runs resolution.py for an engine's command. It replaces the vendor's modules, so it needs its own process.
    public func resolve(
        _ argv: [String], source: [String], within limit: Duration, completion: @escaping ([SoftwareFault]) -> Void
    ) {
        guard let python = argv.first, argv.dropFirst().starts(with: Self.module) else {
            return runner.loop.soon { completion([]) }
        }
        let program = String(decoding: PackageResources.resolution_py, as: UTF8.self)
        run([python, "-c", program] + argv.dropFirst(3), source, limit) { result in
            let fact: Fact<[SoftwareFault]> = Self.fact(result, "the resolution of the arguments")
            switch fact {
            case .known(let faults): completion(faults)
            case .unknown(let gap): completion([SoftwareFault(.skipped, "\(gap)")])
            }
        }
    }

    /// Asks SGLang's parser for all its flags, each with its allowed values.
    public func findFlags(
        python: String, source: [String], within limit: Duration,
        completion: @escaping (Fact<[String: [String]]>) -> Void
    ) {
        run([python, "-c", Self.flagsProgram], source, limit) {
            completion(Self.fact($0, "the parser of SGLang"))
        }
    }

    /// The exit code of a shell that does not find its program.
    private static let notFoundCode: Int32 = 127

    private static let module = ["-m", "sglang.launch_server"]
    private static let mark = "glm-preflight "

    /// The imports with which an engine begins, and its parser. No die is opened.
    private static let imports = """
        import argparse, contextlib, importlib, importlib.metadata, importlib.util
        import io, json, logging, os, sys, threading, traceback, urllib.request
        logging.disable(logging.CRITICAL)
        class Skipped(BaseException): pass
        def torch():
            if not importlib.util.find_spec("torch_npu"): return
            import torch, torch_npu
            def refuse(*_): raise Skipped("it would open a die")
            torch_npu._C._npu_init = torch_npu._C._npu_setDevice = refuse
        def sglang():
            import sglang.srt.server_args
            if importlib.util.find_spec("sglang.srt.plugins"):
                getattr(importlib.import_module("sglang.srt.plugins"), "load_plugins", bool)()
        def make_parser():
            parser = argparse.ArgumentParser(prog="sglang.launch_server")
            sys.modules["sglang.srt.server_args"].ServerArgs.add_cli_args(parser)
            return parser
        def answer(value): print("\\n\(mark)" + json.dumps(value), flush=True)

        """

    /// A removed flag is still declared, so that its error can name the replacement.
    private static let flagsProgram =
        imports + """
            torch()
            sglang()
            answer({flag: [str(value) for value in action.choices or []]
                for action in make_parser()._actions if not getattr(action, "error_message", None)
                for flag in action.option_strings})
            """

    /// The names of the steps are those of `SoftwareFault`. SGLang adds models to transformers, so its own loaders are
    /// asked. An error in this program's own lines shows only that SGLang has changed, so that step counts as skipped.
    private static let program =
        imports + """
            faults, args = [], None
            class Said(Exception): pass
            def is_own(error):
                frames = [frame.filename for frame in traceback.extract_tb(error.__traceback__)]
                is_moved = isinstance(error, ModuleNotFoundError) and "." in (error.name or "")
                is_changed = is_moved or isinstance(error, (AttributeError, TypeError))
                return is_changed and all(name.startswith("<") for name in frames)
            def attempt(step):
                try:
                    step()
                    return True
                except Skipped as reason:
                    name, text = "skipped", f"{step.__name__}: {reason}"
                except Exception as error:
                    kind = "" if isinstance(error, Said) else type(error).__name__ + ": "
                    name, text = step.__name__, f"{kind}{error}"
                    if is_own(error): name, text = "skipped", f"{name}: {text}"
                faults.append({"step": name, "text": " ".join(text.split())[:400]})
            def loaded(name):
                for module in [m for n, m in list(sys.modules.items()) if n.startswith("sglang.srt.")]:
                    if name in vars(module): return vars(module)[name]
            def loader(name):
                for module in "hf_transformers", "utils.hf_transformers_utils", "hf_transformers_utils":
                    with contextlib.suppress(ModuleNotFoundError):
                        if not importlib.util.find_spec("sglang.srt." + module): continue
                        break
                else: raise Skipped(f"this SGLang has no {name} in a known place")
                return getattr(importlib.import_module("sglang.srt." + module), name)
            def given(**defaults):
                return {k: getattr(args, k) for k, v in defaults.items() if getattr(args, k, v) != v}

            def command():
                global args
                if "--config" in sys.argv: raise Skipped("some arguments are in a file")
                parser, said = make_parser(), io.StringIO()
                try:
                    with contextlib.redirect_stderr(said): args = parser.parse_args(sys.argv[1:])
                except SystemExit as end:
                    raise Said((said.getvalue().strip().splitlines() or [f"exit code {end.code}"])[-1])
                if given(device=None).get("device") == "npu" and "torch_npu" not in sys.modules:
                    faults.append({"step": "torch", "text": "it is not installed"})
            def configuration():
                if given(decrypted_config_file=None): raise Skipped("it is encrypted")
                if os.path.isdir(getattr(args, "model_path", "")):
                    loader("get_config")(
                        args.model_path, args.trust_remote_code, **given(model_config_parser="auto"))
            def tokenizer():
                path = getattr(args, "tokenizer_path", None) or getattr(args, "model_path", "")
                if os.path.isdir(path) and not args.skip_tokenizer_init:
                    loader("get_tokenizer")(path, trust_remote_code=args.trust_remote_code,
                        **given(tokenizer_mode="auto", tokenizer_backend="huggingface"))
            def triton():
                if any(importlib.metadata.distributions(name="triton_ascend")):
                    from triton.backends import backends
                    if set(backends) <= {"amd", "nvidia"}: raise Said(f"it has {sorted(backends)}")
            def atb():
                if "libatb.so" not in open("/proc/self/maps").read():
                    places = os.environ.get("LD_LIBRARY_PATH", "").split(":")
                    if not any(os.path.exists(place + "/libatb.so") for place in places):
                        importlib.import_module("ctypes").CDLL("libatb.so")
            def metrics():
                path_of = loaded("_get_fastapi_request_path")
                if not path_of or not given(enable_metrics=False): return
                import fastapi
                app, router = fastapi.FastAPI(), fastapi.APIRouter()
                router.get("/a")(lambda: None)
                app.include_router(router)
                path_of(fastapi.Request(dict(type="http", method="GET", path="/a", headers=[], app=app)))
            def proxy():
                if not {"http", "all"} & set(urllib.request.getproxies()): return
                if given(skip_server_warmup=False): return
                import http.server, requests
                class Page(http.server.BaseHTTPRequestHandler):
                    def do_GET(self): self.send_error(418)
                host = args.host.replace("0.0.0.0", "127.0.0.1")
                if urllib.request.proxy_bypass(f"{host}:{args.port}"): return
                try: server = http.server.HTTPServer((host, 0), Page)
                except OSError: return  # The command of a spare has the address of another node.
                threading.Thread(target=server.serve_forever, daemon=True).start()
                try: status = requests.get(f"http://{host}:{server.server_port}", timeout=20).status_code
                except requests.Timeout: raise Skipped("no answer within 20 s")
                if status != 418: raise Said(f"HTTP {status}")

            if attempt(torch) and attempt(sglang) and attempt(command):
                attempt(configuration) and attempt(tokenizer)
                for step in [metrics, proxy] + [triton, atb] * ("torch_npu" in sys.modules): attempt(step)
            answer(faults)
            """

    /// SGLang and its libraries print messages during the import. The mark identifies the answer. An end without an
    /// answer proves nothing: it may come from a time limit, from the container runtime or from this program.
    /// `subject` replaces the command line, which contains the whole program.
    private static func fact<Value: Decodable>(_ result: Result<CommandResult, Gap>, _ subject: String) -> Fact<Value> {
        switch result {
        case .failure(let gap): return .unknown(Gap(gap.kind, subject, gap.detail))
        case .success(let result):
            guard let line = result.text.split(separator: "\n").last(where: { $0.hasPrefix(mark) }),
                let json = try? JSONValue(parsing: line.utf8.dropFirst(mark.count)),
                let value = try? Value(json: json)
            else { return .unknown(Gap(.unreadable, subject, result.ending)) }
            return .known(value)
        }
    }
}
