import type { Texts } from "../texts";

export const offline: Texts["offline"] = {
  title: "Sin conexión",
  about:
    "En tu propio dispositivo puedes leer, responder y archivar el correo reciente sin conexión. Cualquiera que use este dispositivo puede leerlo. Al cerrar sesión se borra. Sin «Mantener la sesión iniciada», también se borra al caducar la sesión, que dura 12 horas como máximo.",
  label: "Este dispositivo es mío",
  storing: "Guardando el correo…",
  stored: "El correo reciente está disponible sin conexión.",
};
