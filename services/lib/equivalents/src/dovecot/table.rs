//! The settings of Dovecot, by topic. A name that ends in `{}` stands for a whole section.

use super::rules;
use crate::advice::Topic::{Logins, Mailboxes, Other, Relaying, Routing, Tls};
use crate::postfix;
use crate::table::{Table, by_hand, lacking, needless, time, with};

pub(crate) static TABLE: Table = Table(&[
    // Who may relay, and where mail goes.
    with(Relaying, "haproxy_trusted_networks", rules::proxies),
    with(Routing, "recipient_delimiter", postfix::delimiters),
    with(Routing, "sieve_before sieve_after sieve_default sieve_discard sieve_global sieve_global_dir", rules::script_setting),
    with(Routing, "sieve_script{}", rules::script_section),
    lacking(Routing, "lmtp_save_to_detail_mailbox", "A tag does not choose a folder. Use a domain's Sieve script with the subaddress extension. See sieve.md.", &["sieve put --domain DOMAIN --after FILE"]),
    lacking(Routing, "lmtp_proxy director_servers director_mail_servers mail_replica", "Every access process serves all accounts, and three stores replicate them. See scale.md.", &[]),
    // Logins.
    with(Logins, "passdb{}", rules::passwords),
    with(Logins, "passdb_default_fields passdb_override_fields userdb_default_fields userdb_override_fields userdb_args", rules::fields),
    with(Logins, "disable_plaintext_auth auth_allow_cleartext", rules::plaintext),
    with(Logins, "auth_mechanisms", rules::mechanisms),
    with(Logins, "auth_default_realm auth_default_domain", rules::default_domain),
    with(Logins, "auth_username_format", rules::user_name),
    with(Logins, "login_trusted_networks", rules::trusted_networks),
    with(Logins, "service_executable", rules::executable),
    lacking(Logins, "allow_nets", "An account can log in from any network. Use a firewall.", &[]),
    lacking(Logins, "auth_username_translation", "A login name is an address. For names without a domain, set `auth.default_domain`.", &[]),
    lacking(Logins, "auth_policy_server_url", "Postino throttles failed logins itself (`auth.throttle`).", &[]),
    lacking(Logins, "auth_ssl_require_client_cert auth_ssl_username_from_cert ssl_verify_client_cert ssl_server_request_client_cert", "Postino asks mail clients for no certificate. Use app passwords.", &["account app-password add ADDRESS NAME"]),
    // Mailboxes.
    with(Mailboxes, "mail_location mail_driver", rules::location),
    with(Mailboxes, "namespace{}", rules::namespace),
    with(Mailboxes, "mail_plugins sieve_plugins", rules::plugins),
    with(Mailboxes, "sieve_extensions sieve_global_extensions", rules::extensions),
    with(Mailboxes, "mailbox_autoexpunge", rules::expunge),
    with(Mailboxes, "quota_rule", rules::quota_rule),
    with(Mailboxes, "quota_storage_size quota_message_count", rules::quota_limit),
    with(Mailboxes, "quota_warning quota_storage_percentage", rules::quota_warning),
    with(Mailboxes, "pop3_uidl_format", rules::uidl),
    lacking(Mailboxes, "mailbox_autoexpunge_max_mails", "Retention rules go by age only. See recovery.md.", &[]),
    lacking(Mailboxes, "mail_crypt_* crypt_*", "Copy encrypted mail over IMAP. Postino encrypts with one master key: see encryption.md.", &[]),
    lacking(Mailboxes, "imap_urlauth_host", "Postino has no URLAUTH or BURL. Clients then send the whole message.", &[]),
    by_hand(Mailboxes, "acl_global_path", "Global ACLs are not copied. Add each share. See sharing.md.", &["share add ADDRESS ADDRESS"]),
    // TLS.
    with(Tls, "ssl_cert ssl_key ssl_server_cert_file ssl_server_key_file", rules::certificate),
    with(Tls, "ssl_min_protocol", rules::tls_version),
    by_hand(Tls, "ssl_alt_cert ssl_alt_key ssl_server_alt_cert_file ssl_server_alt_key_file", "List further certificates in `tls.extra_certificates`. See configure.md.", &[]),
    lacking(Tls, "ssl_key_password ssl_server_key_password", "The key must have no passphrase. Remove it with `openssl pkey`.", &[]),
    // Limits and other settings.
    with(Other, "protocols", rules::protocols),
    with(Other, "imap_max_line_length", rules::line_length),
    with(Other, "sieve_max_redirects", rules::redirects),
    time("imap_idle_notify_interval", "access.imap.idle_keepalive"),
    // Not needed.
    needless("userdb{} userdb_* passdb_* passwd_file_path sieve_script_* namespace_* fields_*", "It is part of the advice for its section, or for the passwords."),
    needless("inet_listener_* inet_listener_ssl inet_listener_listen listen", "Each listener has its own address, such as `listen.imap`, or is \"off\"."),
    needless(
        "dovecot_config_version dovecot_storage_version base_dir state_dir libexec_dir instance_name hostname default_* service_*
         default_process_limit unix_listener_* fifo_listener_* import_environment import_environment_* shutdown_clients verbose_proctitle doveadm_*
         first_valid_* last_valid_* mail_uid mail_gid mail_privileged_group mail_access_groups mail_home mail_path mail_inbox_path
         mail_index_* mail_control_path mail_fsync mail_nfs_* mail_prefetch_count mail_temp_* mail_vsize_bg_after_count
         mail_*cache_fields mail_plugin_dir mail_attachment_* mail_save_crlf mail_chroot mail_shared_explicit_inbox mmap_disable
         lock_method dotlock_use_excl maildir_* mbox_* mdbox_* sdbox_* mailbox_list_* mailbox_idle_check_interval auth_socket_path
         auth_cache_* auth_worker_max_count replication_* replicator_*",
        "It concerns Dovecot's own files and processes.",
    ),
    needless(
        "dict_* sql_* mysql_* pgsql_* sqlite_* ldap_* lua_* oauth2_*",
        "Postino keeps its data itself. For the accounts, see the advice for passdb.",
    ),
    needless(
        "log_* *_log_path syslog_facility login_log_* deliver_log_format *_logout_format mail_log_* mail_debug auth_debug
         auth_debug_passwords auth_verbose auth_verbose_passwords verbose_ssl stats_* old_stats_* metric_* last_login_* *rawlog_dir",
        "Postino logs to standard error, and has metrics and alerts. See observe.md.",
    ),
    needless(
        "auth_master_user_separator auth_username_chars auth_failure_delay auth_realms auth_policy_* mail_max_userip_connections",
        "Postino throttles logins itself, and limits connections by address (`net.per_address`).",
    ),
    needless(
        "ssl ssl_ca ssl_dh ssl_dh_parameters_length ssl_cipher_* ssl_curve_list ssl_options ssl_protocols ssl_prefer_server_ciphers
         ssl_require_crl ssl_client_* ssl_server_dh_file ssl_server_prefer_ciphers ssl_server_ca_file",
        "Postino speaks TLS 1.2 and 1.3, with fixed ciphers. See smtp.md.",
    ),
    needless(
        "postmaster_address sendmail_path submission_* lda_* lmtp_* rejection_* quota_full_tempfail",
        "Postino receives, delivers and sends mail itself.",
    ),
    needless("mailbox_auto mailbox_special_use mailbox_alias_* listescape_char @mailbox_defaults", "Folders and their special uses come with the mail."),
    needless(
        "quota quota_* warning_* execute_* acl acl_* imap_acl_allow_anyone fts fts_* language_* textcat_* zlib_* compress_*
         mail_compress_* mail_attribute_* imap_metadata mail_utf8_extensions",
        "Quotas, sharing, Sieve, search and compression are built in.",
    ),
    needless("sieve sieve_dir", "Users' scripts come with the mail. See sieve.md."),
    needless("imapsieve_*", rules::IMAP_SIEVE),
    needless(
        "sieve_*_bin_dir sieve_*_socket_dir sieve_max_* sieve_quota_* sieve_vacation_* sieve_duplicate_* sieve_spamtest_*
         sieve_redirect_envelope_from sieve_editheader_* sieve_trace_* managesieve_*",
        "Sieve's limits and senders are fixed. See sieve.md.",
    ),
    needless(
        "imap_capability imap_capability_* *_client_workarounds imap_client_workarounds_* pop3_client_workarounds_* imap_hibernate_timeout imap_id_* login_greeting
         mail_server_* haproxy_timeout",
        "Postino's greetings and extensions are fixed. See imap.md.",
    ),
]);
