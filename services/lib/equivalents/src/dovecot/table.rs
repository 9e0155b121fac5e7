//! The settings of Dovecot, by topic. A name that ends in `{}` stands for a section itself, and one
//! that ends in `/` for all settings within it.

use super::rules;
use crate::advice::Topic::{Logins, Mailboxes, Other, Relaying, Routing, Tls};
use crate::postfix;
use crate::table::{Table, always, by_hand, covered, lacking, needless, time, unless, with};

pub(crate) static TABLE: Table = Table::new(&[
    // Who may relay, and where mail goes.
    with(Relaying, "haproxy_trusted_networks", rules::proxies),
    always(Routing, "recipient_delimiter", postfix::delimiters),
    with(Routing, "sieve_before sieve_after sieve_default sieve_discard sieve_global sieve_global_dir", rules::script_setting),
    with(Routing, "sieve_script{}", rules::script_section),
    with(Routing, "submission_host submission_relay_host", rules::submission_host),
    lacking(Routing, "lda_mailbox_autocreate", "Sieve creates a missing folder only with :create, as in fileinto :create \"Lists\", which needs require \"mailbox\". Without it, the message goes to INBOX. Add it to the scripts, or create the folders. See sieve.md.", &[]),
    lacking(Routing, "imapsieve_url imapsieve_mailbox_before imapsieve_mailbox_after", rules::IMAP_SIEVE, &[]),
    lacking(Routing, "mailbox_alias_old mailbox_alias_new", "A folder has one name. A script that files into the other name needs changing.", &[]),
    lacking(Routing, "sieve_spamtest_*", "spamtest reads Postino's verdict, never a header field. See sieve.md.", &[]),
    lacking(Routing, "sieve_vacation_* sieve_duplicate_* sieve_editheader_* sieve_redirect_envelope_from sieve_max_actions", "Sieve's limits, senders and rules for replies are fixed. See sieve.md.", &[]),
    unless(Routing, "sendmail_path", &["/usr/sbin/sendmail", "/usr/lib/sendmail"], "Postino sends redirects and replies itself, and runs no program."),
    lacking(Routing, "lmtp_save_to_detail_mailbox", "A tag does not choose a folder. Use a domain's Sieve script with the subaddress extension. See sieve.md.", &["sieve put --domain DOMAIN --after FILE"]),
    lacking(Routing, "lmtp_proxy director_servers director_mail_servers mail_replica", "Every access process serves all accounts, and three stores replicate them. See scale.md.", &[]),
    // Logins.
    with(Logins, "passdb{}", rules::passwords),
    with(Logins, "passdb_default_fields passdb_override_fields userdb_default_fields userdb_override_fields userdb_args", rules::fields),
    with(Logins, "passdb_pass passdb_skip passdb_username_filter passdb_result_success passdb_result_failure passdb_result_internalfail", rules::chain),
    with(Logins, "listen inet_listener_address inet_listener_listen inet_listener_port inet_listener_ssl", rules::listener),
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
    with(Mailboxes, "acl", rules::acl),
    with(Mailboxes, "acl_user", rules::acl_user),
    by_hand(Mailboxes, "acl_global_path acl_globals_only", rules::GLOBAL_ACLS, &["share add ADDRESS ADDRESS"]),
    by_hand(Mailboxes, "quota_max_mail_size quota_mail_size", "Set `ingress.max_size` and `access.imap.max_append`.", &[]),
    by_hand(Mailboxes, "mail_attachment_dir mail_ext_attachment_path", "The mail files lack their attachments. Copy the mail over IMAP.", &[]),
    // TLS.
    with(Tls, "ssl_cert ssl_key ssl_server_cert_file ssl_server_key_file", rules::certificate),
    with(Tls, "ssl_min_protocol", rules::tls_version),
    with(Tls, "ssl_protocols", |given| postfix::server_versions(&given.value)),
    unless(Tls, "ssl", &["yes", "required"], "Postino offers TLS, and takes passwords only over TLS or from loopback (`auth.plaintext`)."),
    by_hand(Tls, "ssl_alt_cert ssl_alt_key ssl_server_alt_cert_file ssl_server_alt_key_file", "List further certificates in `tls.extra_certificates`. See configure.md.", &[]),
    lacking(Tls, "ssl_key_password ssl_server_key_password", "The key must have no passphrase. Remove it with `openssl pkey`.", &[]),
    // Limits and other settings.
    with(Other, "protocols", rules::protocols),
    with(Other, "imap_max_line_length", rules::line_length),
    with(Other, "sieve_max_redirects", rules::redirects),
    time("imap_idle_notify_interval", "access.imap.idle_keepalive"),
    // Judged with another setting.
    covered(
        "userdb{} userdb_driver userdb_query userdb_iterate_query passdb_driver passdb_args passdb_master passdb_deny passdb_mechanisms
         passdb_query passdb_default_password_scheme passwd_file_path lua_file use_worker sql_driver sqlite_path ldap_uris ldap_base
         ldap_auth_dn ldap_auth_dn_password auth_master_user_separator",
        "It is part of the advice for passdb.",
    ),
    covered(
        "sieve_script_type sieve_script_cause sieve_script_driver sieve_script_name sieve_script_path sieve_script_active_path
         namespace_inbox namespace_location namespace_prefix namespace_separator namespace_type namespace_list namespace_hidden
         namespace_subscriptions inet_listener_name inet_listener_haproxy imapsieve_mailbox_name imapsieve_mailbox_from
         imapsieve_mailbox_causes warning_threshold execute/ fields_uid fields_gid fields_home",
        "It is part of the advice for its section or script.",
    ),
    covered(
        "submission_relay_port submission_relay_trusted submission_relay_ssl ssl_ca ssl_server_ca_file ssl_require_crl ssl_client_ca_dir
         ssl_client_ca_file sieve_pipe_bin_dir sieve_filter_bin_dir sieve_execute_bin_dir auth_policy_hash_nonce
         auth_policy_server_api_header lda_original_recipient_header",
        "It only modifies a setting or a plugin that has its own advice.",
    ),
    covered(
        "first_valid_uid last_valid_uid first_valid_gid last_valid_gid auth_username_chars auth_realms",
        "Every account can log in and gets mail. Import only the users who could log in to Dovecot.",
    ),
    covered(
        "quota quota_driver quota_grace quota_storage_grace quota_storage_extra quota_vsizes quota_full_tempfail quota_status_success
         quota_status_nouser quota_status_overquota lmtp_rcpt_check_quota",
        "One quota covers all folders, and Postino defers mail for a full mailbox.",
    ),
    covered("acl_driver acl_anyone acl_shared_dict imap_acl_allow_anyone", "Shares come with the mail. See sharing.md."),
    covered("mailbox_auto mailbox_special_use listescape_char @mailbox_defaults", "Folders and their special uses come with the mail."),
    covered("sieve sieve_dir", "Users' scripts come with the mail. See sieve.md."),
    covered("ssl_cipher_list ssl_cipher_suites ssl_curve_list ssl_options", "Postino speaks TLS 1.2 and 1.3, with fixed ciphers. See smtp.md."),
    covered(
        "sieve_max_script_size sieve_quota_max_scripts sieve_quota_max_storage",
        "Sieve's limits are fixed. The import names each script that exceeds one. See sieve.md.",
    ),
    // Not needed: no value changes where mail goes, who may send, or what is encrypted.
    needless(
        "dovecot_config_version dovecot_storage_version base_dir state_dir libexec_dir instance_name hostname default_client_limit
         default_process_limit default_vsz_limit default_internal_user default_internal_group default_login_user service_user
         service_group service_chroot service_client_limit service_process_limit service_process_min_avail service_service_count
         service_restart_request_count service_vsz_limit service_idle_kill service_extra_groups unix_listener_mode unix_listener_user
         unix_listener_group fifo_listener_mode fifo_listener_user fifo_listener_group import_environment import_environment/ shutdown_clients
         verbose_proctitle doveadm_password doveadm_port doveadm_api_key mail_uid mail_gid mail_privileged_group mail_access_groups
         mail_home mail_path mail_inbox_path mail_index_path mail_index_private_path mail_control_path mail_fsync mail_nfs_index
         mail_nfs_storage mail_prefetch_count mail_temp_dir mail_vsize_bg_after_count mail_cache_fields mail_always_cache_fields
         mail_never_cache_fields mail_plugin_dir mail_save_crlf mail_chroot mail_shared_explicit_inbox mmap_disable lock_method
         dotlock_use_excl maildir_stat_dirs maildir_copy_with_hardlinks maildir_very_dirty_syncs maildir_broken_filename_sizes
         mbox_read_locks mbox_write_locks mdbox_rotate_size mdbox_rotate_interval mailbox_list_index
         mailbox_list_index_very_dirty_syncs mailbox_idle_check_interval auth_socket_path auth_cache_size auth_cache_ttl
         auth_cache_negative_ttl auth_worker_max_count replication_max_conns",
        "It concerns Dovecot's own files and processes.",
    ),
    needless("dict/ dict_server/ mysql/ pgsql/", "Postino keeps its data itself. For the accounts, see the advice for passdb."),
    needless(
        "log_path log_timestamp log_debug info_log_path debug_log_path syslog_facility login_log_format login_log_format_elements
         deliver_log_format imap_logout_format pop3_logout_format managesieve_logout_format mail_log_prefix mail_log_events
         mail_log_fields mail_debug auth_debug auth_debug_passwords auth_verbose auth_verbose_passwords verbose_ssl
         stats_writer_socket_path metric/ last_login_dict last_login_key rawlog_dir sieve_trace_dir sieve_trace_level",
        "Postino logs to standard error, and has metrics and alerts. See observe.md.",
    ),
    needless("auth_failure_delay mail_max_userip_connections", "Postino throttles logins itself, and limits connections by address (`net.per_address`)."),
    needless(
        "ssl_dh ssl_dh_parameters_length ssl_prefer_server_ciphers ssl_server_dh_file ssl_server_prefer_ciphers",
        "It tunes OpenSSL, which Postino does not use.",
    ),
    needless(
        "postmaster_address rejection_subject rejection_reason lda_mailbox_autosubscribe lmtp_add_received_header",
        "Postino delivers mail and writes bounces itself.",
    ),
    needless(
        "fts fts_solr fts_xapian fts_autoindex fts_autoindex_exclude fts_autoindex_max_recent_msgs fts_enforced fts_languages
         fts_tokenizers fts_filters fts_search_add_missing fts_search_timeout fts_search_read_fallback fts_header_excludes
         fts_decoder_driver fts_decoder_tika_url language/ language_tokenizers language_filters zlib_save zlib_save_level
         mail_compress_write_method compress_gz_level compress_zstd_level compress_bz2_block_size_100k mail_attribute_dict
         imap_metadata mail_utf8_extensions",
        "Search and compression are built in.",
    ),
    needless(
        "imap_capability imap_client_workarounds pop3_client_workarounds imap_hibernate_timeout imap_id_send imap_id_log login_greeting
         mail_server_admin mail_server_comment haproxy_timeout managesieve_notify_capability managesieve_sieve_capability
         imap_capability/ imap_client_workarounds/ pop3_client_workarounds/ imap_id_send/",
        "Postino's greetings and extensions are fixed. See imap.md.",
    ),
]);
