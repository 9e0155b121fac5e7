"""The name server of the processes that the tests start. No name exists there."""

import functools
import socketserver
import threading


class NoSuchDomain(socketserver.BaseRequestHandler):
    """Answers every DNS query with NXDOMAIN."""

    def handle(self) -> None:
        query, server = self.request
        question = query[12 : query.index(0, 12) + 5]
        server.sendto(query[:2] + b"\x81\x83\x00\x01" + bytes(6) + question, self.client_address)


@functools.cache
def address() -> str:
    """Its HOST:PORT. It starts at the first call, and runs until this process ends."""
    server = socketserver.UDPServer(("127.0.0.1", 0), NoSuchDomain)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    return f"127.0.0.1:{server.server_address[1]}"


if __name__ == "__main__":
    # The system's name server, for a network namespace.
    socketserver.UDPServer(("127.0.0.1", 53), NoSuchDomain).serve_forever()
