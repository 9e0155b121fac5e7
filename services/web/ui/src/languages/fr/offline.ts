import type { Texts } from "../texts";

export const offline: Texts["offline"] = {
  title: "Hors ligne",
  about:
    "Sur votre propre appareil, vous pouvez lire et classer le courrier récent, et y répondre, sans connexion. Toute personne qui utilise cet appareil peut le lire. La déconnexion l’efface. Sans « Rester connecté », il est aussi effacé à la fin de la session, qui dure au plus 12 heures.",
  label: "Cet appareil est le mien",
  storing: "Enregistrement du courrier…",
  stored: "Le courrier récent est disponible hors ligne.",
};
