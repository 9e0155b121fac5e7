import type { Texts } from "../texts";

export const offline: Texts["offline"] = {
  title: "Offline",
  about:
    "Sul tuo dispositivo puoi leggere e archiviare la posta recente, e rispondere, senza connessione. Chiunque usi questo dispositivo può leggerla. Uscendo viene cancellata. Senza «Mantieni l’accesso» viene cancellata anche alla fine della sessione, che dura al massimo 12 ore.",
  label: "Questo dispositivo è mio",
  storing: "Salvataggio della posta…",
  stored: "La posta recente è disponibile offline.",
};
