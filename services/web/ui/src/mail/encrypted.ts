/** Whether a message with this Content-Type and plain text is encrypted with S/MIME or OpenPGP. */
export function isEncrypted(type: string, text: string): boolean {
  // RFC 3156 section 4, and RFC 9580 section 6.2.
  if (/^\s*multipart\/encrypted\b/i.test(type) || /^\s*-----BEGIN PGP MESSAGE-----/.test(text)) return true;
  // RFC 8551 section 3.2.2. Older clients name no smime-type.
  const kind = /\bsmime-type\s*=\s*"?([\w-]+)/i.exec(type)?.[1] ?? "enveloped-data";
  return /^\s*application\/(?:x-)?pkcs7-mime\b/i.test(type) && /enveloped-data$/i.test(kind);
}
