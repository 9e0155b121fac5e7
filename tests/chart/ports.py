"""Loopback ports for servers that need the number before they start.

usage: ports.py COUNT      prints the ports, and holds them until it is terminated
"""
import signal
import socket
import sys

_held: list[socket.socket] = []


def reserve(count: int) -> list[int]:
    """Reserves ports of 127.0.0.1 until this process ends.

    A reservation is a socket that is bound but does not listen. Linux gives its port to no other socket that binds
    port 0 or connects. A server that sets SO_REUSEADDR can listen on the port.
    """
    sockets = [socket.socket() for _ in range(count)]
    for one in sockets:
        one.bind(("127.0.0.1", 0))
        one.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    _held.extend(sockets)
    return [one.getsockname()[1] for one in sockets]


if __name__ == "__main__":
    signal.signal(signal.SIGINT, signal.SIG_DFL)
    print(*reserve(int(sys.argv[1])), flush=True)
    signal.pause()
