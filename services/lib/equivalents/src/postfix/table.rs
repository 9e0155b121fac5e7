//! The parameters of Postfix, by topic.

use super::rules;
use crate::advice::Topic::{Logins, Mailboxes, Other, Refusals, Relaying, Routing, Tls};
use crate::table::{Table, by_hand, lacking, needless, number, restrictions, same, time, with};

pub(crate) static TABLE: Table = Table(&[
    // Who may relay.
    with(Relaying, "mynetworks", rules::networks),
    with(Relaying, "mynetworks_style", rules::networks_style),
    with(Relaying, "relay_domains", rules::relay_domains),
    with(Relaying, "inet_interfaces", rules::interfaces),
    by_hand(Relaying, "smtpd_sender_login_maps", "A user may send from their own addresses and aliases. Grant any other address, or a whole domain. See sharing.md.", &["share add ADDRESS ADDRESS --send-as", "share add @DOMAIN ADDRESS --send-as"]),
    by_hand(Relaying, "smtpd_upstream_proxy_protocol postscreen_upstream_proxy_protocol", "List the proxies in `net.proxy_protocol_from`.", &[]),
    lacking(Relaying, "smtpd_authorized_xclient_hosts smtpd_authorized_xforward_hosts", "Postino has no XCLIENT or XFORWARD. Use the PROXY protocol (`net.proxy_protocol_from`), or name a gateway. See gateways.md.", &[]),
    lacking(Relaying, "relay_clientcerts smtpd_tls_req_ccert", "Postino asks SMTP clients for no certificate. Give them app passwords, or use the relay listener.", &["account app-password add ADDRESS NAME"]),
    lacking(Relaying, "allow_untrusted_routing permit_mx_backup_networks", "Postino relays for other servers only to `routing.relay_domains`.", &[]),
    // What is refused.
    restrictions(
        "smtpd_relay_restrictions smtpd_client_restrictions smtpd_helo_restrictions smtpd_sender_restrictions
         smtpd_recipient_restrictions smtpd_data_restrictions smtpd_end_of_data_restrictions mua_*_restrictions
         dms_*_restrictions check_ratelimit",
    ),
    lacking(Refusals, "smtpd_restriction_classes", "Write rules with conditions on senders, recipients and groups. See rules.md.", &[]),
    with(Refusals, "smtpd_milters", rules::milters),
    with(Refusals, "postscreen_dnsbl_sites", rules::postscreen_lists),
    with(Refusals, "postscreen_access_list", rules::postscreen_access),
    with(Refusals, "smtpd_reject_unlisted_recipient", rules::unlisted_recipients),
    with(Refusals, "message_size_limit", rules::message_size),
    with(Refusals, "smtpd_recipient_limit", rules::recipient_limit),
    with(Refusals, "smtpd_client_connection_count_limit smtpd_client_connection_rate_limit smtpd_client_message_rate_limit", rules::client_limit),
    by_hand(Refusals, "smtpd_client_recipient_rate_limit smtpd_client_auth_rate_limit smtpd_client_event_limit_exceptions", "Compare the limits and exemptions of `ingress.rates`. See configure.md.", &[]),
    lacking(Refusals, "content_filter smtpd_proxy_filter", "Postino passes no mail through an SMTP filter such as Amavis. Use its spam filter, rspamd or a milter, and import the filter's DKIM keys. See content-filters.md.", &[]),
    by_hand(Refusals, "header_checks smtp_header_checks", "Write a rule for each entry: `--remove-header` for IGNORE, `--set-header` for PREPEND and REPLACE, `--reject` or `--quarantine`. Rules match text, not regular expressions. See rules.md.", &["rule add NAME --direction outgoing --remove-header User-Agent"]),
    by_hand(Refusals, "mime_header_checks smtp_mime_header_checks", "A rule can match the names of attachments. See rules.md.", &["rule add NAME --attachment exe --reject"]),
    lacking(Refusals, "body_checks smtp_body_checks nested_header_checks smtp_nested_header_checks milter_header_checks", "Use a domain's Sieve script, rspamd or a milter. See sieve.md and content-filters.md.", &[]),
    lacking(Refusals, "smtpd_milter_maps", "All clients get the same milters (`ingress.milters`).", &[]),
    lacking(Refusals, "smtpd_command_filter", "Postino rewrites no commands, but repairs the usual mistakes of clients (`ingress.syntax`). See smtp.md.", &[]),
    lacking(Refusals, "soft_bounce", "Postino's refusals are final. To keep outgoing mail for a while, suspend its delivery. See queue.md.", &[]),
    by_hand(Refusals, "strict_rfc821_envelopes", "With `ingress.syntax` set to \"strict\", Postino refuses malformed commands. See smtp.md.", &[]),
    by_hand(Refusals, "relocated_maps", "Write a rule whose reason names the new address. See rules.md.", &["rule add NAME --recipient ADDRESS --reject REASON"]),
    same(Refusals, "relay_recipient_maps", "Postino asks the next hop whether a recipient exists (`routing.verify_recipients`). See routing.md.", &[]),
    // Where mail goes.
    with(Routing, "mydestination virtual_mailbox_domains virtual_alias_domains", rules::hosted_domains),
    with(Routing, "virtual_alias_maps virtual_maps alias_maps", rules::aliases),
    with(Routing, "relayhost", rules::relay_host),
    with(Routing, "myorigin", rules::origin),
    with(Routing, "recipient_delimiter", rules::delimiters),
    with(Routing, "virtual_transport mailbox_transport local_transport mailbox_command", rules::mailbox_transport),
    with(Routing, "default_transport relay_transport", rules::default_transport),
    with(Routing, "always_bcc", rules::copy),
    with(Routing, "canonical_maps sender_canonical_maps smtp_generic_maps", rules::sender_rewriting),
    with(Routing, "recipient_canonical_maps", rules::recipient_rewriting),
    with(Routing, "smtp_bind_address smtp_bind_address6", rules::source_address),
    with(Routing, "inet_protocols", rules::protocols),
    same(Routing, "virtual_mailbox_maps local_recipient_maps", "Import the accounts from Dovecot's passwd-file or from CSV. See import-accounts.md.", &["account import FILE"]),
    by_hand(Routing, "transport_maps mailbox_transport_maps", "Put each next hop into `routing.routes`, as DOMAIN=HOST:PORT or ADDRESS=HOST:PORT. Postino runs no pipe transports. See routing.md.", &[]),
    by_hand(Routing, "sender_dependent_relayhost_maps sender_dependent_default_transport_maps", "Give a smart host (`outbound.smart_hosts`) or a source pool (`queue.remote.source_pools`) its `senders`, which are whole domains. See outbound.md.", &[]),
    by_hand(Routing, "smtp_sasl_password_maps", "Give each entry of `outbound.smart_hosts` its `username` and `password_file`. See outbound.md.", &[]),
    by_hand(Routing, "sender_bcc_maps", "Write a rule for each entry. See journal.md.", &["rule add NAME --sender ADDRESS --copy ADDRESS"]),
    by_hand(Routing, "recipient_bcc_maps", "Write a rule for each entry. See journal.md.", &["rule add NAME --recipient ADDRESS --copy ADDRESS"]),
    by_hand(Routing, "luser_relay", "Add a catch-all.", &["alias add @DOMAIN ADDRESS"]),
    by_hand(Routing, "fallback_transport fallback_transport_maps", "Split delivery passes unknown recipients to another server. See split-delivery.md.", &["domain split DOMAIN on"]),
    by_hand(Routing, "proxy_interfaces", "List the addresses in `routing.own_addresses`.", &[]),
    lacking(Routing, "masquerade_domains", "Write a rule for each sender, or set `domain` in sendmail.toml. See rules.md.", &["rule add NAME --sender ADDRESS --set-sender ADDRESS"]),
    lacking(Routing, "smtp_fallback_relay fallback_relay best_mx_transport", "Postino retries the same hosts. Give a difficult domain its own smart host. See outbound.md.", &[]),
    lacking(Routing, "forward_path mailbox_command_maps", "Postino reads no .forward file, and runs no command. Use forwarding or Sieve.", &["account forward set ADDRESS ADDRESS"]),
    lacking(Routing, "defer_transports", "Suspend the delivery to a domain instead. See queue.md.", &[]),
    lacking(Routing, "*_destination_rate_delay *_transport_rate_delay", "Limit the rate for a destination in `queue.remote.destinations`. See queue.md.", &[]),
    // Logins and mailboxes.
    by_hand(Logins, "smtpd_sasl_exceptions_networks", "The submission ports offer a login to all clients, and port 25 to none.", &[]),
    with(Logins, "smtpd_sasl_auth_enable", rules::logins),
    with(Mailboxes, "mailbox_size_limit virtual_mailbox_limit", rules::mailbox_size),
    // TLS.
    with(Tls, "smtpd_tls_cert_file smtpd_tls_key_file smtpd_tls_chain_files", rules::certificate),
    with(Tls, "smtpd_tls_security_level smtpd_enforce_tls", rules::server_tls),
    with(Tls, "smtp_tls_security_level smtp_enforce_tls", rules::client_tls),
    with(Tls, "smtp_tls_CAfile", rules::authorities),
    by_hand(Tls, "smtp_tls_policy_maps smtp_tls_per_site", "Put the entries into `outbound.tls_policy`. DANE and MTA-STS need none. See outbound.md.", &[]),
    by_hand(Tls, "tls_server_sni_maps smtpd_tls_eccert_file smtpd_tls_eckey_file", "List further certificates in `tls.extra_certificates`. See configure.md.", &[]),
    lacking(Tls, "smtp_tls_cert_file smtp_tls_key_file smtp_tls_chain_files smtp_tls_eccert_file smtp_tls_eckey_file", "Postino shows other servers no client certificate. Only a relay that demands one is affected: log in there instead. See outbound.md.", &[]),
    // Limits and other settings.
    with(Other, "myhostname", rules::hostname),
    with(Other, "smtp_helo_name", rules::helo_name),
    with(Other, "maximal_queue_lifetime", rules::lifetime),
    with(Other, "minimal_backoff_time maximal_backoff_time", rules::backoff),
    with(Other, "delay_warning_time", rules::delay_warning),
    number("hopcount_limit", "ingress.max_received", 1),
    number("smtpd_hard_error_limit", "ingress.max_errors", 1),
    number("smtpd_junk_command_limit", "ingress.max_idle_commands", 1),
    number("default_destination_concurrency_limit smtp_destination_concurrency_limit", "queue.remote.site_limit", 1),
    number("default_destination_recipient_limit smtp_destination_recipient_limit", "queue.remote.recipients", 1),
    number("initial_destination_concurrency", "queue.remote.site_initial", 1),
    number("smtp_mx_address_limit", "queue.remote.addresses", 1),
    time("smtpd_timeout", "ingress.idle_timeout"),
    time("smtp_connect_timeout", "queue.remote.connect_timeout"),
    time("smtp_helo_timeout", "queue.remote.greeting_timeout"),
    time("smtp_mail_timeout", "queue.remote.mail_timeout"),
    time("smtp_rcpt_timeout", "queue.remote.rcpt_timeout"),
    time("smtp_data_init_timeout", "queue.remote.data_timeout"),
    time("smtp_data_xfer_timeout", "queue.remote.block_timeout"),
    time("smtp_data_done_timeout", "queue.remote.final_timeout"),
    lacking(Other, "bounce_template_file", "The text of Postino's bounces is fixed.", &[]),
    // Not needed.
    needless(
        "*_directory *_service_name alias_database alternate_config_directories compatibility_level default_database_type
         default_privs default_process_limit export_environment import_environment in_flow_delay ipc_* mail_owner mailq_path
         master_service_disable max_idle max_use multi_instance_* newaliases_path podop proxy_read_maps proxy_write_maps
         qmgr_* queue_minfree queue_run_delay sendmail_path setgid_group enable_long_queue_ids hash_queue_* stress
         receive_override_options *_time_limit fast_flush_* berkeley_db_* lmdb_map_size",
        "It concerns Postfix's own files and processes.",
    ),
    needless(
        "syslog_facility syslog_name maillog_file maillog_file_* debug_peer_level debug_peer_list debugger_command notify_classes
         *_notice_recipient *_loglevel smtp_tls_note_starttls_offer respectful_logging helpful_warnings smtpd_client_port_logging",
        "Postino logs to standard error, and has metrics and alerts. See observe.md.",
    ),
    needless(
        "biff home_mailbox mailbox_delivery_lock virtual_mailbox_base virtual_mailbox_lock virtual_minimum_uid virtual_uid_maps
         virtual_gid_maps allow_mail_to_commands allow_mail_to_files lmtp_* enable_original_recipient prepend_delivered_header",
        "Postino delivers to its own mailboxes.",
    ),
    needless(
        "mydomain append_dot_mydomain append_at_myorigin allow_min_user allow_percent_hack swap_bangpath canonical_classes
         sender_canonical_classes recipient_canonical_classes local_header_rewrite_clients masquerade_classes
         masquerade_exceptions always_add_missing_headers parent_domain_matches_subdomains owner_request_special",
        "Postino does not complete or rewrite addresses in the header. It adds missing fields to submitted mail.",
    ),
    needless(
        "smtpd_banner mail_name mail_version disable_vrfy_command show_user_unknown_table_name smtpd_delay_reject
         smtpd_helo_required smtpd_error_sleep_time smtpd_soft_error_limit smtpd_etrn_restrictions smtpd_forbid_*
         smtpd_discard_ehlo_keywords smtpd_discard_ehlo_keyword_address_maps smtpd_reject_footer smtputf8_enable *_reject_code
         *_reject_reason *_defer_code *_tempfail_action smtpd_peername_lookup smtpd_reject_unlisted_sender address_verify_map
         address_verify_*_time address_verify_negative_cache anvil_* header_size_limit bounce_size_limit",
        "Postino's replies and SMTP extensions are fixed. See smtp.md.",
    ),
    needless("bounce_queue_lifetime", "Bounces expire like other mail (`queue.lifetime`)."),
    needless("postscreen_*", "Postino does not test how a client greets. For DNS lists and greylisting, see spam.md."),
    needless(
        "non_smtpd_milters milter_* dkim_milter dmarc_milter rspamd_milter smtpd_policy_service_* smtpd_proxy_*",
        "It tunes a filter or a policy daemon. Milters see all mail that Postino accepts.",
    ),
    needless(
        "broken_sasl_auth_clients smtpd_sasl_* cyrus_sasl_config_path smtpd_tls_auth_only",
        "Postino checks passwords itself, and takes them only over TLS (`auth.plaintext`).",
    ),
    needless(
        "smtp_sasl_* smtp_sender_dependent_authentication smtp_tls_wrappermode",
        "It is part of a smart host. See outbound.md.",
    ),
    needless(
        "smtpd_use_tls smtp_use_tls smtpd_tls_* smtp_tls_CApath smtp_tls_*ciphers smtp_tls_*protocols smtp_tls_session_cache_*
         smtp_tls_connection_reuse smtp_tls_dane_insecure_mx_policy smtp_tls_fingerprint_digest tls_* tlsproxy_*
         *_smtpd_tls_mandatory_protocols",
        "Postino speaks TLS 1.2 and 1.3, with fixed ciphers. See smtp.md.",
    ),
    needless(
        "smtp_address_preference smtp_dns_support_level smtp_host_lookup disable_dns_lookups smtp_always_send_ehlo
         smtp_connection_* smtp_send_xforward_command smtp_*delivery_status_filter *_destination_concurrency_limit *_failed_cohort_limit *_feedback
         *_destination_recipient_limit *_initial_destination_concurrency *_delivery_slots *_slot_cost *_slot_discount
         *_slot_loan *_refill_delay *_refill_limit *_extra_recipient_limit connection_cache_* smtp_pix_* transport_retry_time",
        "The queue adapts to each site by itself. To limit one, see queue.md.",
    ),
]);
