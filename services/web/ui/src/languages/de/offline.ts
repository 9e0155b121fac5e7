import type { Texts } from "../texts";

export const offline: Texts["offline"] = {
  title: "Offline",
  about:
    "Neuere E-Mails lassen sich auf Ihrem eigenen Gerät ohne Verbindung lesen, beantworten und ablegen. Jeder, der dieses Gerät benutzt, kann sie lesen. Das Abmelden löscht sie.",
  label: "Dies ist mein eigenes Gerät",
  storing: "E-Mails werden gespeichert…",
  stored: "Neuere E-Mails sind offline verfügbar.",
};
