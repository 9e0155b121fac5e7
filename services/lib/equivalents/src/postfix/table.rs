//! The parameters of Postfix, by topic.

use super::{addresses, clients, outbound, rules, tls};
use crate::advice::Topic::{Logins, Mailboxes, Other, Refusals, Relaying, Routing, Tls};
use crate::table::{
    Table, always, by_hand, covered, lacking, needless, number, restrictions, time, unless, with,
};

pub(crate) static TABLE: Table = Table::new(&[
    // Who may relay.
    always(Relaying, "mynetworks", clients::networks),
    with(Relaying, "relay_domains", addresses::relay_domains),
    with(Relaying, "inet_interfaces", rules::interfaces),
    always(Relaying, "smtpd_sender_login_maps", clients::senders),
    lacking(Relaying, "master_service_disable", "This advice assumes that all services run. Set a listener that you do not want to \"off\".", &[]),
    by_hand(Relaying, "multi_instance_directories", "Check the settings of each instance.", &[]),
    by_hand(Relaying, "smtpd_upstream_proxy_protocol postscreen_upstream_proxy_protocol", "List the proxies in `net.proxy_protocol_from`.", &[]),
    lacking(Relaying, "smtpd_authorized_xclient_hosts smtpd_authorized_xforward_hosts", "Postino has no XCLIENT or XFORWARD. Use the PROXY protocol (`net.proxy_protocol_from`), or name a gateway. See gateways.md.", &[]),
    lacking(Relaying, "relay_clientcerts smtpd_tls_req_ccert", "Postino asks SMTP clients for no certificate. Give them app passwords, or use the relay listener.", &["account app-password add ADDRESS NAME"]),
    lacking(Relaying, "allow_untrusted_routing permit_mx_backup_networks", "Postino relays for other servers only to `routing.relay_domains`.", &[]),
    // What is refused.
    restrictions(
        "smtpd_relay_restrictions smtpd_client_restrictions smtpd_helo_restrictions smtpd_sender_restrictions
         smtpd_recipient_restrictions smtpd_data_restrictions smtpd_end_of_data_restrictions",
    ),
    lacking(Refusals, "smtpd_restriction_classes", "Write rules with conditions on senders, recipients and groups. See rules.md.", &[]),
    with(Refusals, "smtpd_milters", rules::milters),
    with(Refusals, "postscreen_dnsbl_sites", rules::postscreen_lists),
    with(Refusals, "postscreen_access_list", rules::postscreen_access),
    with(Refusals, "smtpd_reject_unlisted_recipient", clients::unlisted_recipients),
    lacking(Refusals, "smtpd_reject_unlisted_sender", "Mail that claims a hosted domain without proof goes to Junk, and is not refused. See authentication.md.", &[]),
    with(Refusals, "non_smtpd_milters", rules::local_milters),
    with(
        Refusals,
        "unknown_local_recipient_reject_code unknown_virtual_alias_reject_code unknown_virtual_mailbox_reject_code
         relay_domains_reject_code maps_rbl_reject_code",
        rules::reply_code,
    ),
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
    lacking(Refusals, "relay_recipient_maps", "Postino has no list of a relay domain's recipients: it asks the next hop (`routing.verify_recipients`). If that accepts every RCPT, or is down, Postino accepts unknown recipients, and the bounces are backscatter. See routing.md.", &[]),
    // Where mail goes.
    with(Routing, "mydestination", addresses::local_domains),
    with(Routing, "virtual_mailbox_domains virtual_alias_domains", addresses::virtual_domains),
    always(Routing, "virtual_mailbox_maps local_recipient_maps", addresses::accounts),
    with(Routing, "virtual_alias_maps alias_maps", addresses::aliases),
    with(Routing, "propagate_unmatched_extensions", addresses::tags),
    with(Routing, "relayhost", outbound::relay_host),
    with(Routing, "myorigin", addresses::origin),
    always(Routing, "recipient_delimiter", addresses::delimiters),
    with(Routing, "virtual_transport mailbox_transport local_transport mailbox_command", rules::mailbox_transport),
    with(Routing, "default_transport relay_transport", rules::default_transport),
    with(Routing, "always_bcc", rules::copy),
    by_hand(Routing, "sender_canonical_maps", "Write a rule for each entry. SRS, as by postsrsd, needs none (`routing.srs`). See rules.md.", &["rule add NAME --sender ADDRESS --set-sender ADDRESS"]),
    by_hand(Routing, "recipient_canonical_maps", "Add an alias for each entry. SRS, as by postsrsd, needs none (`routing.srs`). The header stays as it is.", &["alias add ADDRESS ADDRESS"]),
    by_hand(Routing, "canonical_maps smtp_generic_maps", "It rewrites senders and recipients. Write a rule for each sender, and an alias for each hosted recipient. See rules.md.", &["rule add NAME --sender ADDRESS --set-sender ADDRESS", "alias add ADDRESS ADDRESS"]),
    lacking(Routing, "append_dot_mydomain", "Postino does not complete a domain: mail for ann@host does not reach ann@host.example.org.", &[]),
    lacking(Routing, "allow_percent_hack swap_bangpath", "Postino does not route by % or ! in an address.", &[]),
    unless(Routing, "append_at_myorigin owner_request_special", &["yes"], "Postino always behaves as with yes."),
    lacking(Routing, "receive_override_options", "Aliases, milters and the check of recipients apply to all mail.", &[]),
    unless(Routing, "smtp_dns_support_level smtp_host_lookup disable_dns_lookups", &["", "enabled", "dnssec", "dns", "no"], "Postino finds the next hop by MX records in DNS. For any other host, add an entry to `routing.routes`. See routing.md."),
    lacking(Routing, "smtp_delivery_status_filter default_delivery_status_filter smtp_reply_filter", "Postino defers or bounces a message by the other server's reply, and rewrites none. See smtp.md.", &[]),
    with(Routing, "smtp_bind_address smtp_bind_address6", rules::source_address),
    with(Routing, "inet_protocols", rules::protocols),
    by_hand(Routing, "transport_maps mailbox_transport_maps", "Put each next hop into `routing.routes`, as DOMAIN=HOST:PORT or ADDRESS=HOST:PORT. Postino runs no pipe transports. See routing.md.", &[]),
    by_hand(Routing, "sender_dependent_relayhost_maps sender_dependent_default_transport_maps", "Give a smart host (`outbound.smart_hosts`) or a source pool (`queue.remote.source_pools`) its `senders`, which are whole domains. See outbound.md.", &[]),
    by_hand(Routing, "smtp_sasl_password_maps", "Give each entry of `outbound.smart_hosts` its `username` and `password_file`. See outbound.md.", &[]),
    by_hand(Routing, "sender_bcc_maps", "Write a rule for each entry. See journal.md.", &["rule add NAME --sender ADDRESS --copy ADDRESS"]),
    by_hand(Routing, "recipient_bcc_maps", "Write a rule for each entry. See journal.md.", &["rule add NAME --recipient ADDRESS --copy ADDRESS"]),
    by_hand(Routing, "luser_relay", "Add a catch-all.", &["alias add @DOMAIN ADDRESS"]),
    by_hand(Routing, "fallback_transport fallback_transport_maps", "Split delivery passes unknown recipients to another server. See migrate.md.", &["domain split DOMAIN on"]),
    by_hand(Routing, "proxy_interfaces", "List the addresses in `routing.own_addresses`.", &[]),
    lacking(Routing, "masquerade_domains", "Write a rule for each sender, or set `domain` in sendmail.toml. See rules.md.", &["rule add NAME --sender ADDRESS --set-sender ADDRESS"]),
    lacking(Routing, "smtp_fallback_relay fallback_relay best_mx_transport", "Postino retries the same hosts. Give a difficult domain its own smart host. See outbound.md.", &[]),
    lacking(Routing, "forward_path mailbox_command_maps", "Postino reads no .forward file, and runs no command. Use forwarding or Sieve.", &["account forward set ADDRESS ADDRESS"]),
    lacking(Routing, "defer_transports", "Suspend the delivery to a domain instead. See queue.md.", &[]),
    lacking(Routing, "*_destination_rate_delay *_transport_rate_delay", "Limit the rate for a destination in `queue.remote.destinations`. See queue.md.", &[]),
    // Logins and mailboxes.
    by_hand(Logins, "smtpd_sasl_exceptions_networks", "The submission ports offer a login to all clients, and port 25 to none.", &[]),
    always(Logins, "smtpd_sasl_auth_enable", clients::logins),
    always(Logins, "smtpd_tls_auth_only", clients::plaintext),
    always(Logins, "smtpd_sasl_security_options smtpd_sasl_tls_security_options", clients::login_options),
    with(Logins, "smtpd_sasl_local_domain", clients::login_domain),
    with(Mailboxes, "mailbox_size_limit virtual_mailbox_limit", rules::mailbox_size),
    // TLS.
    with(Tls, "smtpd_tls_cert_file smtpd_tls_key_file smtpd_tls_chain_files", tls::certificate),
    with(Tls, "smtpd_tls_security_level smtpd_enforce_tls", tls::server_tls),
    with(Tls, "smtp_tls_security_level smtp_enforce_tls", outbound::client_tls),
    with(Tls, "smtp_tls_wrappermode", outbound::implicit_tls),
    with(Tls, "smtp_tls_CAfile smtp_tls_CApath", outbound::authorities),
    with(Tls, "smtpd_discard_ehlo_keywords postscreen_discard_ehlo_keywords", tls::hidden_keywords),
    lacking(Tls, "smtpd_discard_ehlo_keyword_address_maps", "Postino offers all clients the same extensions, including STARTTLS.", &[]),
    always(Tls, "smtpd_tls_protocols smtpd_tls_mandatory_protocols", |given| tls::server_versions(&given.value)),
    always(Tls, "smtp_tls_protocols smtp_tls_mandatory_protocols", tls::client_versions),
    unless(Tls, "smtpd_tls_ciphers smtpd_tls_mandatory_ciphers smtp_tls_ciphers smtp_tls_mandatory_ciphers", &["high", "medium"], "Postino has only strong ciphers. Old devices need a proxy. See configure.md."),
    unless(Tls, "smtp_tls_dane_insecure_mx_policy", &["may"], "Postino applies DANE only if the MX records are signed too. See outbound.md."),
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
    by_hand(Other, "*_destination_concurrency_limit *_destination_recipient_limit *_failed_cohort_limit", "The queue adapts to each site by itself. To limit one, use `queue.remote.destinations`. See queue.md.", &[]),
    lacking(Other, "bounce_template_file", "The text of Postino's bounces is fixed.", &[]),
    // Judged with another parameter.
    covered(
        "compatibility_level mydomain mynetworks_style parent_domain_matches_subdomains virtual_maps stress smtpd_delay_reject
         smtpd_tls_wrappermode smtpd_use_tls smtp_use_tls smtp_tls_enforce_peername anvil_rate_time_unit",
        "It is part of the advice for the parameters and ports that it modifies.",
    ),
    covered(
        "canonical_classes sender_canonical_classes recipient_canonical_classes masquerade_classes masquerade_exceptions
         allow_mail_to_commands allow_mail_to_files smtp_tls_fingerprint_digest smtpd_tls_fingerprint_digest smtpd_tls_ask_ccert
         smtpd_tls_CAfile smtpd_tls_CApath smtpd_peername_lookup cleanup_service_name queue_service_name rewrite_service_name
         smtpd_service_name",
        "It only modifies a table, a test or a service that has its own advice.",
    ),
    covered(
        "access_map_reject_code access_map_defer_code reject_code defer_code invalid_hostname_reject_code non_fqdn_reject_code
         multi_recipient_bounce_reject_code plaintext_reject_code unknown_address_reject_code unknown_client_reject_code
         unknown_hostname_reject_code unknown_relay_recipient_reject_code unverified_recipient_reject_code
         unverified_sender_reject_code",
        "It is the reply code of a restriction that has its own advice. Postino's codes are fixed.",
    ),
    covered(
        "milter_default_action milter_protocol milter_macro_daemon_name milter_connect_macros milter_helo_macros milter_mail_macros
         milter_rcpt_macros milter_connect_timeout milter_command_timeout milter_content_timeout
         smtpd_policy_service_default_action smtpd_policy_service_timeout smtpd_proxy_options smtpd_proxy_timeout",
        "It tunes a filter or a policy daemon that has its own advice.",
    ),
    covered(
        "postscreen_dnsbl_action postscreen_dnsbl_threshold postscreen_dnsbl_whitelist_threshold postscreen_dnsbl_allowlist_threshold
         postscreen_blacklist_action postscreen_denylist_action",
        "It is part of the advice for postscreen's lists.",
    ),
    covered("smtpd_sasl_type smtpd_sasl_path cyrus_sasl_config_path", "Postino checks passwords itself. Every account that you import can log in."),
    covered(
        "smtp_sasl_auth_enable smtp_sasl_security_options smtp_sasl_tls_security_options smtp_sasl_mechanism_filter
         smtp_sasl_auth_soft_bounce smtp_sender_dependent_authentication",
        "It is part of the advice for relayhost and smtp_sasl_password_maps.",
    ),
    covered(
        "lmtp_host_lookup lmtp_tls_protocols lmtp_tls_mandatory_protocols",
        "It only modifies a transport that has its own advice.",
    ),
    covered(
        "smtpd_tls_exclude_ciphers smtpd_tls_mandatory_exclude_ciphers smtp_tls_exclude_ciphers smtp_tls_mandatory_exclude_ciphers
         tls_high_cipherlist tls_medium_cipherlist tls_ssl_options",
        "Postino speaks TLS 1.2 and 1.3, with fixed ciphers. See smtp.md.",
    ),
    covered("smtputf8_enable allow_min_user", "Postino accepts addresses in UTF-8, and those that start with a hyphen."),
    // Not needed: no value changes where mail goes, who may send, or what is encrypted.
    needless(
        "command_directory config_directory daemon_directory data_directory html_directory manpage_directory meta_directory
         queue_directory readme_directory sample_directory shlib_directory alias_database alternate_config_directories
         default_database_type default_privs default_process_limit export_environment import_environment in_flow_delay ipc_idle
         ipc_timeout mail_owner mailq_path max_idle max_use newaliases_path proxy_read_maps proxy_write_maps
         qmgr_message_active_limit qmgr_message_recipient_limit queue_minfree queue_run_delay sendmail_path setgid_group
         enable_long_queue_ids hash_queue_depth hash_queue_names command_time_limit policyd-spf_time_limit policy-spf_time_limit
         lmdb_map_size",
        "It concerns Postfix's own files and processes.",
    ),
    needless(
        "syslog_facility syslog_name maillog_file maillog_file_prefixes debug_peer_level debug_peer_list debugger_command
         smtp_tls_loglevel smtpd_tls_loglevel lmtp_tls_loglevel smtp_tls_note_starttls_offer respectful_logging helpful_warnings
         smtpd_client_port_logging anvil_status_update_time",
        "Postino logs to standard error, and has metrics and alerts. See observe.md.",
    ),
    covered(
        "notify_classes bounce_notice_recipient 2bounce_notice_recipient delay_notice_recipient error_notice_recipient",
        "Postino sends the postmaster no notices. It has logs, metrics and alerts. See observe.md.",
    ),
    needless(
        "biff home_mailbox mail_spool_directory mailbox_delivery_lock virtual_mailbox_base virtual_mailbox_lock virtual_minimum_uid
         virtual_uid_maps virtual_gid_maps enable_original_recipient local_destination_concurrency_limit
         lmtp_destination_concurrency_limit lmtp_destination_recipient_limit dovecot_destination_recipient_limit",
        "Postino delivers to its own mailboxes.",
    ),
    needless(
        "local_header_rewrite_clients always_add_missing_headers smtpd_sasl_authenticated_header smtpd_tls_received_header",
        "Postino does not rewrite addresses in the header. It adds missing fields to submitted mail.",
    ),
    needless(
        "smtpd_banner mail_name mail_version disable_vrfy_command show_user_unknown_table_name smtpd_helo_required
         smtpd_error_sleep_time smtpd_soft_error_limit smtpd_etrn_restrictions smtpd_forbid_bare_newline
         smtpd_forbid_bare_newline_exclusions smtpd_forbid_unauth_pipelining smtpd_reject_footer unverified_recipient_reject_reason
         unverified_sender_reject_reason address_verify_map header_size_limit bounce_size_limit broken_sasl_auth_clients
         smtp_send_xforward_command",
        "Postino's replies and SMTP extensions are fixed. See smtp.md.",
    ),
    needless("bounce_queue_lifetime", "Bounces expire like other mail (`queue.lifetime`)."),
    needless(
        "postscreen_greet_action postscreen_greet_banner postscreen_greet_ttl postscreen_greet_wait postscreen_bare_newline_action
         postscreen_bare_newline_enable postscreen_non_smtp_command_action postscreen_non_smtp_command_enable
         postscreen_pipelining_action postscreen_pipelining_enable postscreen_cache_cleanup_interval postscreen_cache_map
         postscreen_dnsbl_ttl postscreen_dnsbl_reply_map",
        "Postino does not test how a client greets. For DNS lists and greylisting, see spam.md.",
    ),
    needless(
        "smtpd_tls_session_cache_database smtpd_tls_session_cache_timeout smtp_tls_session_cache_database
         smtp_tls_session_cache_timeout smtp_tls_connection_reuse smtpd_tls_dh512_param_file smtpd_tls_dh1024_param_file
         smtpd_tls_eecdh_grade tls_preempt_cipherlist tls_random_source",
        "It tunes OpenSSL, which Postino does not use.",
    ),
    needless(
        "smtp_address_preference smtp_connection_cache_on_demand smtp_connection_cache_destinations transport_retry_time",
        "The queue adapts to each site by itself. To limit one, see queue.md.",
    ),
]);
