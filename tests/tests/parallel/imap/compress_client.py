"""Appends and fetches a message over COMPRESS=DEFLATE. Usage: compress_client.py PORT USER PASSWORD"""

import socket
import sys
import zlib

port, user, password = sys.argv[1:]
deflater, inflater = zlib.compressobj(wbits=-15), zlib.decompressobj(wbits=-15)
message = b"Subject: long\r\n\r\n" + b"".join(b"line %d\r\n" % n for n in range(50_000))


def compressed(data):
    return deflater.compress(data) + deflater.flush(zlib.Z_SYNC_FLUSH)


def read_until(text):
    received = b""
    while text not in received:
        data = stream.read1()
        assert data, received[-500:]
        received += inflater.decompress(data)
    return received


with socket.create_connection(("127.0.0.1", int(port)), timeout=30) as connection:
    stream = connection.makefile("rb")
    # The first compressed command comes in the same packet.
    start = f"a LOGIN {user} {password}\r\nb COMPRESS DEFLATE\r\n".encode()
    connection.sendall(start + compressed(b"c COMPRESS DEFLATE\r\n"))
    for expected in (b"* OK", b"a OK", b"b OK"):
        assert stream.readline().startswith(expected)
    read_until(b"c NO [COMPRESSIONACTIVE]")
    connection.sendall(compressed(b"d APPEND INBOX {%d+}\r\n%b\r\n" % (len(message), message)))
    read_until(b"d OK")
    connection.sendall(compressed(b"e SELECT INBOX\r\nf FETCH * BODY[]\r\n"))
    assert message in read_until(b"\r\nf OK")
    connection.sendall(b"\xff\xff")
    inflater.decompress(stream.read())
    print("closed")
