"""What a client needs to connect to a cluster that requires TLS and logins."""

import base64
import functools
import pathlib
import ssl


class Login:
    """`header` is that of `basic()` or `bearer()` in harness.security, and `ca` is a PEM file."""

    def __init__(self, header: dict[str, str], ca: pathlib.Path) -> None:
        self.header = header
        self.ca = ca

    @functools.cached_property
    def tls(self) -> ssl.SSLContext:
        return ssl.create_default_context(cafile=self.ca)

    @property
    def metadata(self) -> list[tuple[str, str]]:
        """For gRPC calls."""
        return [(name.lower(), value) for name, value in self.header.items()]


def auth_command(header: dict[str, str]) -> list[str | bytes]:
    """The Redis command that logs in with the credentials of an HTTP header."""
    scheme, secret = header["Authorization"].split()
    return ["AUTH", secret] if scheme == "Bearer" else ["AUTH", *base64.b64decode(secret).split(b":", 1)]
