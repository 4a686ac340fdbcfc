"""The command line of the servers that tests, benchmarks and tools start."""

import pathlib


def server_command(
    program: str | pathlib.Path, data_dir: str | pathlib.Path, *flags: str,
    http: int = 0, grpc: int = 0, resp: int = 0, peer: int = 0,
) -> list[str]:  # fmt: skip
    """Listens on loopback, unless `flags` give another address. For port 0, the banner shows the chosen port."""
    words = [str(program), "server", "--data-dir", str(data_dir)]
    for protocol, port in (("http", http), ("grpc", grpc), ("resp", resp), ("peer", peer)):
        words += [f"--{protocol}-addr", f"127.0.0.1:{port}"]
    return [*words, *flags]
