"""The client's half of SASL/GSSAPI (RFC 4752), one message at a time. MIT's GSS-API library does the cryptography."""

import ctypes
import functools
import os
import struct

from harness import error_codes
from tests.kerberos.kdc import BROKER_PRINCIPAL

LIBRARY = "libgssapi_krb5.so.2"
KERBEROS_MECHANISM = bytes.fromhex("2a864886f712010202")
PRINCIPAL_NAME_TYPE = bytes.fromhex("2a864886f71201020201")
MUTUAL_FLAG, INTEGRITY_FLAG = 2, 32
COMPLETE, CONTINUE_NEEDED = 0, 1
NO_SECURITY_LAYER, CONFIDENTIALITY_LAYER = b"\1\0\0\0", b"\4\0\x10\0"
# The start of a ticket cache file of version 4 whose only header field is the client's clock correction.
CACHE_HEADER = struct.Struct(">HHHHii")
CACHE_VERSION, CLOCK_OFFSET_TAG = 0x0504, 1


class Buffer(ctypes.Structure):
    _fields_ = (("length", ctypes.c_size_t), ("value", ctypes.c_char_p))


class Oid(ctypes.Structure):
    _fields_ = (("length", ctypes.c_uint32), ("elements", ctypes.c_char_p))


class Output(ctypes.Structure):
    _fields_ = (("length", ctypes.c_size_t), ("value", ctypes.c_void_p))

    def take(self):
        content = ctypes.string_at(self.value, self.length)
        gss("release_buffer", ctypes.byref(self))
        return content


@functools.cache
def library():
    return ctypes.CDLL(LIBRARY)


def gss(function, *arguments):
    minor = ctypes.c_int32()
    major = getattr(library(), f"gss_{function}")(ctypes.byref(minor), *arguments)
    assert major in (COMPLETE, CONTINUE_NEEDED), f"gss_{function}: major status {major:#x}, minor status {minor.value}"
    return major


def pointer(structure, content):
    return ctypes.byref(structure(len(content), content))


def set_client_clock(kdc, principal, seconds_ahead):
    """The library adds the correction in the ticket cache to the time that it puts in a token."""
    cache = kdc.ticket_cache(principal)
    content = cache.read_bytes()
    version, header_length = struct.unpack_from(">HH", content)
    assert version == CACHE_VERSION, f"{cache} has version {version:#x}"
    header = CACHE_HEADER.pack(version, 12, CLOCK_OFFSET_TAG, 8, seconds_ahead, 0)
    cache.write_bytes(header + content[4 + header_length :])


class Initiator:
    """One security context; `token` is its first message. It uses the principal's cached tickets, if any."""

    def __init__(self, kdc, principal, service=BROKER_PRINCIPAL, is_mutual=False):
        if not kdc.ticket_cache(principal).exists():
            kdc.kinit(principal)
        gss("krb5_ccache_name", os.fsencode(kdc.ticket_cache(principal)), None)
        self.is_mutual = is_mutual
        self.context, self.service = ctypes.c_void_p(), ctypes.c_void_p()
        gss(
            "import_name",
            pointer(Buffer, service.encode()),
            pointer(Oid, PRINCIPAL_NAME_TYPE),
            ctypes.byref(self.service),
        )
        self.token = self.step(b"")

    def step(self, received):
        output, flags = Output(), INTEGRITY_FLAG | (MUTUAL_FLAG if self.is_mutual else 0)
        gss(
            "init_sec_context",
            None,
            ctypes.byref(self.context),
            self.service,
            pointer(Oid, KERBEROS_MECHANISM),
            flags,
            0,
            None,
            pointer(Buffer, received),
            None,
            ctypes.byref(output),
            None,
            None,
        )
        return output.take()

    def wrap(self, message):
        output = Output()
        gss("wrap", self.context, 0, 0, pointer(Buffer, message), None, ctypes.byref(output))
        return output.take()

    def unwrap(self, message):
        output = Output()
        gss("unwrap", self.context, pointer(Buffer, message), ctypes.byref(output), None, None)
        return output.take()


def send_token(connection, token):
    """The handshake and the first message."""
    response = connection.call("SaslHandshake", 1, {"mechanism": "GSSAPI"})
    return response if error_codes(response) else connection.send_sasl_message(token)


def establish(connection, initiator):
    """The exchange up to the broker's offer of security layers; returns the last response."""
    response = send_token(connection, initiator.token)
    if initiator.is_mutual and not error_codes(response):
        response = connection.send_sasl_message(initiator.step(response["auth_bytes"]))
    if not error_codes(response):
        offer = initiator.unwrap(response["auth_bytes"])
        assert len(offer) == len(NO_SECURITY_LAYER) and offer[0] == NO_SECURITY_LAYER[0]
    return response


def authenticate(connection, initiator, choice=NO_SECURITY_LAYER):
    """The whole exchange; returns the last response. An authorization id follows the security layer in `choice`."""
    response = establish(connection, initiator)
    return response if error_codes(response) else connection.send_sasl_message(initiator.wrap(choice))
