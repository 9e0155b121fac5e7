"""An SMTP server that answers slowly, and takes one message in each session."""

import socketserver
import threading
import time


class Session(socketserver.StreamRequestHandler):
    def reply(self, text: str, after: float = 0) -> None:
        time.sleep(after)
        self.wfile.write(f"{text}\r\n".encode())

    def handle(self) -> None:
        self.reply("220 mx.example.net", after=1.5)
        for line in self.rfile:
            verb = line[:4].upper()
            if verb != b"DATA":
                self.reply("250 OK", after=1 if verb == b"RCPT" else 0)
                continue
            self.reply("354 go ahead")
            while self.rfile.readline() not in (b".\r\n", b""):
                pass
            self.reply("250 2.0.0 queued", after=2)
            return


def start(port: int) -> None:
    """Serves on the loopback address until the program ends."""
    server = socketserver.ThreadingTCPServer(("127.0.0.1", port), Session, bind_and_activate=False)
    server.allow_reuse_address = server.daemon_threads = True
    server.server_bind()
    server.server_activate()
    threading.Thread(target=server.serve_forever, daemon=True).start()
