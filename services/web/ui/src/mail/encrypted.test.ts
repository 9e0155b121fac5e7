import assert from "node:assert/strict";
import { test } from "node:test";
import { isEncrypted } from "./encrypted";

test("encrypted mail is told from signed and quoted mail", () => {
  const known: [type: string, text: string, boolean][] = [
    [' Multipart/Encrypted; protocol="application/pgp-encrypted"', "", true],
    [" application/pkcs7-mime;\r\n smime-type=enveloped-data", "", true],
    [' application/pkcs7-mime; smime-type="authEnveloped-data"', "", true],
    [" application/x-pkcs7-mime; name=smime.p7m", "", true],
    ["", "\n-----BEGIN PGP MESSAGE-----\n", true],
    [" application/pkcs7-mime; smime-type=signed-data", "", false],
    [" multipart/signed", "-----BEGIN PGP SIGNED MESSAGE-----", false],
    [" text/plain", "> -----BEGIN PGP MESSAGE-----", false],
  ];
  for (const [type, text, expected] of known) assert.equal(isEncrypted(type, text), expected, type + text);
});
