"""What one failed attempt means."""

from collections.abc import Iterable
from contextlib import suppress
from dataclasses import dataclass

from google.protobuf.any_pb2 import Any as AnyMessage
from google.protobuf.empty_pb2 import Empty
from google.protobuf.message import DecodeError
from google.protobuf.unknown_fields import UnknownFieldSet
from grpc import StatusCode

from . import _errors as errors
from ._pb import types_pb2 as pb

STATUS_DETAILS_FIELD = 3
KIND_OF_REASON: dict[int, type[errors.KVStoreError]] = {
    pb.REASON_NOT_FOUND: errors.InvalidArgumentError,
    pb.REASON_ALREADY_EXISTS: errors.InvalidArgumentError,
    pb.REASON_INVALID_ARGUMENT: errors.InvalidArgumentError,
    pb.REASON_WRONG_TYPE: errors.InvalidArgumentError,
    pb.REASON_OUT_OF_RANGE: errors.InvalidArgumentError,
    pb.REASON_FUTURE_REVISION: errors.InvalidArgumentError,
    pb.REASON_TOO_LARGE: errors.TooLargeError,
    pb.REASON_CONFLICT: errors.ConflictError,
    pb.REASON_COMPACTED: errors.CompactedError,
    pb.REASON_UNAVAILABLE: errors.UnavailableError,
    pb.REASON_DEADLINE_EXCEEDED: errors.DeadlineExceededError,
    pb.REASON_OVERLOADED: errors.BusyError,
    pb.REASON_LOCKED: errors.BusyError,
    pb.REASON_DISK_FULL: errors.BusyError,
    pb.REASON_MEMORY_FULL: errors.BusyError,
    pb.REASON_UNAUTHENTICATED: errors.UnauthenticatedError,
    pb.REASON_PERMISSION_DENIED: errors.PermissionDeniedError,
    pb.REASON_UNIMPLEMENTED: errors.UnsupportedError,
    pb.REASON_NO_LEASE: errors.LeaseLostError,
    pb.REASON_READ_ONLY: errors.ReadOnlyError,
}
PASSING = {pb.REASON_UNAVAILABLE, pb.REASON_DEADLINE_EXCEEDED, pb.REASON_OVERLOADED, pb.REASON_LOCKED}
# The server remembers these under the request id, or gives them to every attempt alike.
CONCLUSIVE = {pb.REASON_CONFLICT, pb.REASON_WRONG_TYPE, pb.REASON_INVALID_ARGUMENT, pb.REASON_TOO_LARGE}
REFUSALS: dict[StatusCode, type[errors.KVStoreError]] = {
    StatusCode.UNIMPLEMENTED: errors.UnsupportedError,
    StatusCode.UNAUTHENTICATED: errors.UnauthenticatedError,
    StatusCode.PERMISSION_DENIED: errors.PermissionDeniedError,
}


@dataclass(eq=False)
class Failure(Exception):
    """Never reaches the application."""

    kind: type[errors.KVStoreError]
    message: str
    may_pass: bool = True
    may_be_done: bool = False
    told: pb.Error | None = None

    @classmethod
    def broken(cls, message: str) -> Failure:
        return cls(errors.UnavailableError, message, may_be_done=True)

    @classmethod
    def late(cls) -> Failure:
        return cls(errors.DeadlineExceededError, "request timed out", may_be_done=True)

    @classmethod
    def of_error(cls, told: pb.Error) -> Failure:
        kind = KIND_OF_REASON.get(told.reason, errors.InternalError)
        may_pass = told.reason in PASSING or told.retry_after_ms > 0
        return cls(kind, told.message, may_pass, told.effect != pb.EFFECT_NONE, told)

    @classmethod
    def of_status(cls, code: StatusCode, text: str, trailers: Iterable[tuple[str, str | bytes]]) -> Failure:
        for name, value in trailers:
            if name == "grpc-status-details-bin" and isinstance(value, bytes) and (told := error_in(value)):
                return cls.of_error(told)
        if code in REFUSALS:
            return cls(REFUSALS[code], text, may_pass=False)
        if code == StatusCode.DEADLINE_EXCEEDED:
            return cls.late()
        # gRPC has no other sign for a call that never left. If its words change, we err towards "may be done".
        if code == StatusCode.UNAVAILABLE and text.startswith("failed to connect to all addresses"):
            return cls(errors.UnavailableError, text.rpartition("last error: ")[2])
        return cls.broken(f"{code.name}: {text}")

    @property
    def is_conclusive(self) -> bool:
        """Whether it shows that no earlier attempt was done either."""
        return self.told is not None and self.told.reason in CONCLUSIVE and not self.may_be_done

    def error(self, message: str | None = None) -> errors.KVStoreError:
        error = self.kind(message or self.message)
        if isinstance(error, errors.ConflictError) and self.told:
            error.revision = self.told.revision
        return error


def error_in(status: bytes) -> pb.Error | None:
    """Reads a google.rpc.Status without declaring it, since the application may hold its own copy of that."""
    with suppress(DecodeError, UnicodeDecodeError):
        fields = UnknownFieldSet(Empty.FromString(status))
        for field in (fields[index] for index in range(len(fields))):
            told = pb.Error()
            is_detail = field.field_number == STATUS_DETAILS_FIELD and isinstance(field.data, bytes)
            if is_detail and AnyMessage.FromString(field.data).Unpack(told):
                return told
    return None
