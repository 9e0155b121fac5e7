import type { Texts } from "../texts";

export const offline: Texts["offline"] = {
  title: "Offline",
  about:
    "Neuere E-Mails lassen sich auf Ihrem eigenen Gerät ohne Verbindung lesen, beantworten und ablegen. Jeder, der dieses Gerät benutzt, kann sie lesen. Das Abmelden löscht sie. Ohne „Angemeldet bleiben“ werden sie auch am Ende der Sitzung gelöscht, die höchstens 12 Stunden dauert.",
  label: "Dies ist mein eigenes Gerät",
  storing: "E-Mails werden gespeichert…",
  stored: "Neuere E-Mails sind offline verfügbar.",
};
