//! Gmail's system labels. Takeout writes them in the language of the account.

/// What a system label means.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum System {
    Inbox,
    Sent,
    Drafts,
    Trash,
    Spam,
    Unread,
    Opened,
    Archived,
    Starred,
    Important,
    Chat,
    /// Gmail assigns these itself, and does not show them as folders.
    Category,
}

/// The order of [`Language::labels`].
const ORDER: [System; 11] = [
    System::Inbox,
    System::Sent,
    System::Drafts,
    System::Trash,
    System::Spam,
    System::Unread,
    System::Opened,
    System::Archived,
    System::Starred,
    System::Important,
    System::Chat,
];

impl System {
    /// How strongly the label indicates a language. Users rarely give their own labels the weighted names.
    pub(super) fn weight(self) -> usize {
        match self {
            Self::Inbox => 2,
            Self::Sent | Self::Unread | Self::Opened | Self::Archived => 1,
            _ => 0,
        }
    }
}

/// The labels of one language, as [`fold`] writes them. `|` separates spellings.
pub(super) struct Language {
    labels: &'static str,
    /// The word that starts a category's label.
    category: &'static str,
    categories: &'static str,
}

impl Language {
    /// The meaning of a folded label.
    pub(super) fn system(&self, label: &str) -> Option<System> {
        let mut labels = self.labels.split(';').zip(ORDER);
        let found = labels.find(|(names, _)| names.trim_start().split('|').any(|it| it == label));
        let category = || self.is_category(label).then_some(System::Category);
        found.map(|(_, system)| system).or_else(category)
    }

    fn is_category(&self, label: &str) -> bool {
        let Some(rest) = label.strip_prefix(self.category) else {
            return false;
        };
        let name = rest.trim_matches(|c: char| !c.is_alphanumeric());
        // Translations put a colon or quotes before the name.
        let is_marked =
            self.category != "category" && rest.trim_start().starts_with([':', '"', '„', '«']);
        is_marked || self.categories.split('|').any(|known| known == name)
    }
}

/// Lower case, with plain spaces and apostrophes.
pub(super) fn fold(label: &str) -> String {
    let label = label.to_lowercase().replace('’', "'");
    label.replace(char::is_whitespace, " ")
}

/// English is first.
pub(super) const LANGUAGES: [Language; 13] = [
    // English
    Language {
        labels: "inbox; sent; draft|drafts; trash|bin; spam; unread; opened; archived; starred; \
            important; chat",
        category: "category",
        categories: "personal|social|promotions|updates|forums|purchases|travel|bills",
    },
    // German
    Language {
        labels: "posteingang; gesendet; entwürfe|entwurf; papierkorb; spam; ungelesen; geöffnet; \
            archiviert; markiert; wichtig; chat",
        category: "kategorie",
        categories: "persönlich|privat|allgemein|soziale netzwerke|werbung|benachrichtigungen|\
            neuigkeiten|updates|foren|käufe|reisen|rechnungen",
    },
    // French
    Language {
        labels: "boîte de réception; messages envoyés|envoyés|envoyé; brouillons|brouillon; \
            corbeille; spam; non lus|non lu; ouvert|ouverts; messages archivés|archivés|archivé; \
            favoris|messages suivis|suivis; important|importants; chat|tchat",
        category: "catégorie",
        categories: "e-mails personnels|personnel|réseaux sociaux|promotions|notifications|\
            mises à jour|forums|achats|voyages|factures",
    },
    // Spanish
    Language {
        labels: "recibidos; enviados|enviado; borradores|borrador; papelera; spam; no leídos|\
            no leído; abierto|abiertos; archivados|archivado; destacados|destacado; importante|\
            importantes; chat",
        category: "categoría",
        categories: "personal|social|promociones|notificaciones|actualizaciones|foros|compras|\
            viajes|facturas",
    },
    // Italian
    Language {
        labels: "posta in arrivo; posta inviata|inviati|inviato; bozze|bozza; cestino; spam; \
            da leggere|non letti|non letto; aperto|aperti; archiviati|archiviato; speciali; \
            importanti|importante; chat",
        category: "categoria",
        categories: "personale|personali|social|promozioni|aggiornamenti|forum|acquisti|viaggi|fatture",
    },
    // Portuguese
    Language {
        labels: "caixa de entrada; enviados|enviado|enviadas|correio enviado; rascunhos|rascunho; \
            lixeira|lixo; spam; não lida|não lidas|não lido|não lidos; aberto|aberta|abertos|\
            abertas; arquivado|arquivada|arquivados|arquivadas; com estrela|marcado com estrela; \
            importante|importantes; chat",
        category: "categoria",
        categories: "pessoal|social|promoções|atualizações|fóruns|compras|viagens|contas",
    },
    // Dutch
    Language {
        labels: "inbox|postvak in; verzonden; concepten|concept; prullenbak; spam; ongelezen; \
            geopend; gearchiveerd; met ster; belangrijk; chat",
        category: "categorie",
        categories: "persoonlijk|sociaal|reclame|updates|forums|aankopen|reizen|facturen",
    },
    // Catalan
    Language {
        labels: "safata d'entrada; enviats; esborranys; paperera; correu brossa; no llegits; \
            oberts; arxivats; destacats; importants; xat",
        category: "categoria",
        categories: "personal|social|promocions|actualitzacions|fòrums|compres|viatges|factures",
    },
    // Polish
    Language {
        labels: "odebrane; wysłane; wersje robocze|wersja robocza; kosz; spam; nieprzeczytane; \
            otwarte; zarchiwizowane; oznaczone gwiazdką; ważne; czat",
        category: "kategoria",
        categories: "osobiste|społeczności|oferty|powiadomienia|fora|zakupy|podróże|rachunki",
    },
    // Swedish
    Language {
        labels: "inkorgen|inkorg; skickat|skickade; utkast; papperskorgen|papperskorg; skräppost; \
            olästa|oläst; öppnade|öppnat; arkiverade|arkiverat; stjärnmärkta|stjärnmärkt; viktigt|\
            viktiga; chatt",
        category: "kategori",
        categories: "personligt|socialt|kampanjer|uppdateringar|forum|köp|resor|fakturor",
    },
    // Russian
    Language {
        labels: "входящие; отправленные; черновики|черновик; корзина; спам; непрочитанные|\
            непрочитанное; открытые|открыто; архивированные|в архиве; помеченные; важные|важное; чат",
        category: "категория",
        categories: "личные|соцсети|промоакции|оповещения|форумы|покупки|поездки|счета",
    },
    // Japanese
    Language {
        labels: "受信トレイ; 送信済み|送信済みメール; 下書き; ゴミ箱; 迷惑メール; 未読; 開封済み; アーカイブ済み; スター付き; 重要; チャット",
        category: "カテゴリ",
        categories: "個人|ソーシャル|プロモーション|新着|フォーラム|購入|旅行|請求書",
    },
    // Chinese
    Language {
        labels: "收件箱|收件匣; 已发送|已发邮件|寄件備份; 草稿; 已删除邮件|回收站|垃圾桶; 垃圾邮件|垃圾郵件; 未读|未讀取; 已打开|已開啟; 已归档|已封存; \
            已加星标|已加星號; 重要|重要邮件|重要郵件; 聊天",
        category: "类别",
        categories: "个人|社交|推广|动态|论坛",
    },
];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_language_has_every_label() {
        for language in &LANGUAGES {
            assert_eq!(language.labels.split(';').count(), ORDER.len());
            assert_eq!(fold(language.labels), language.labels);
        }
    }
}
