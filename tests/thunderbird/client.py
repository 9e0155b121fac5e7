"""Headless Thunderbird with a new profile. Calls the functions of user.js by Marionette."""

import base64
import json
import socket
import time
from pathlib import Path
from typing import Any

from lab import Lab, listens, until

MARIONETTE = 2828
PREFERENCES = {
    # Loopback alone would count as offline.
    "network.manage-offline-status": False,
    "offline.autoDetect": False,
    # Only Postino's autoconfig may give the servers.
    "mailnews.auto_config_url": "",
    "mailnews.auto_config.addons_url": "",
    "mailnews.auto_config.guess.enabled": False,
    "mailnews.auto_config.fetchFromExchange.enabled": False,
    "mailnews.start_page.enabled": False,
    "mail.inappnotifications.enabled": False,
    "devtools.console.stdout.chrome": True,
    # Marionette would turn this off.
    "signon.rememberSignons": True,
    # Windows that also appear when all is well.
    "mail.biff.show_alert": False,
    "mailnews.show_send_progress": False,
}


class Thunderbird:
    def __init__(self, lab: Lab) -> None:
        lines = [f'user_pref("{name}", {json.dumps(value)});\n' for name, value in PREFERENCES.items()]
        profile = lab.write("profile/prefs.js", "".join(lines)).parent
        program = ["env", "-i", f"HOME={profile}", "/usr/lib/thunderbird/thunderbird", "--profile", str(profile)]
        lab.start("thunderbird", *program, "--headless", "--marionette", "--remote-allow-system-access")
        until("Thunderbird listens", lambda: listens(MARIONETTE))
        connection = lab.enter_context(socket.create_connection(("127.0.0.1", MARIONETTE), timeout=300))
        self.stream = connection.makefile("rwb")
        self.receive()
        self.command("WebDriver:NewSession", unhandledPromptBehavior="ignore")
        self.command("Marionette:SetContext", value="chrome")
        self.execute(Path(__file__).with_name("user.js").read_text())

    def receive(self) -> Any:
        length = b""
        while (byte := self.stream.read(1)) != b":":
            if not byte:
                raise SystemExit("Thunderbird has ended")
            length += byte
        return json.loads(self.stream.read(int(length)))

    def command(self, name: str, **parameters: object) -> Any:
        request = json.dumps([0, 0, name, parameters]).encode()
        self.stream.write(b"%d:%s" % (len(request), request))
        self.stream.flush()
        _, _, error, result = self.receive()
        if error and error["error"] != "unexpected alert open":
            raise SystemExit(f"{name}: {error['message']}")
        return result

    def execute(self, script: str, *arguments: object) -> Any:
        """Gives None while a dialog is open."""
        result = self.command("WebDriver:ExecuteScript", script=script, args=arguments, newSandbox=False)
        return result and result["value"]

    def screenshot(self) -> bytes:
        return base64.b64decode(self.command("WebDriver:TakeScreenshot")["value"])

    def do(self, action: str, *arguments: object) -> Any:
        """Fails if the action does, or if a dialog has appeared since the last action."""
        self.execute("window.user.begin(...arguments)", action, arguments)
        deadline = time.monotonic() + 180
        while not (outcome := self.execute("return window.user.outcome()")):
            if time.monotonic() > deadline:
                raise SystemExit(f"timeout: {action}")
            time.sleep(0.2)
        if outcome["problems"]:
            raise SystemExit("; ".join(outcome["problems"]))
        return outcome.get("value")
