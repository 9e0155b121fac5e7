//! Golden bytes: what an earlier version put into its log must be read as it was meant.

use std::collections::BTreeSet;

use data_encoding::{HEXLOWER, HEXLOWER_PERMISSIVE};
use postino_proto::store::v1 as proto;
use postino_proto::store::v1::application_command::Change as ApplicationChange;
use postino_proto::store::v1::collection_change::Change;
use postino_proto::store::v1::lost_body_command::Step as LostStep;
use postino_proto::store::v1::recipient_outcome::Outcome;

use super::*;

const ID: &str = "000304HMASW9NFZZZZZZZZZZ";

fn bytes(text: &'static str) -> Bytes {
    Bytes::from_static(text.as_bytes())
}

fn target() -> proto::DeliverTarget {
    proto::DeliverTarget {
        recipient: 1,
        account: 2,
        destination: None,
    }
}

fn body() -> proto::BodySource {
    proto::BodySource {
        offset: 1,
        length: 2,
        upload_id: "u".into(),
        chunks: 4,
        upload_octets: 5,
        spooled_queue_id: "s".into(),
        splices: Vec::new(),
        separate: Bytes::new(),
    }
}

fn notice() -> proto::AcceptCommand {
    proto::AcceptCommand {
        queue_id: ID.into(),
        envelope: bytes("V"),
        recipients: 3,
        local: vec![target()],
        email: bytes("E"),
        email_size: 300,
        size: 280,
        release_ms: 0,
        quarantined: Vec::new(),
        trace: bytes("T"),
        body: Some(body()),
        event: bytes(""),
        application: bytes(""),
    }
}

fn settled() -> proto::SettledLetter {
    let outcomes = [
        Outcome::Delivered(proto::Delivered {
            reply: "r".into(),
            remote: "h".into(),
        }),
        Outcome::Deferred(proto::Deferred {
            next_attempt_ms: 1,
            reply: "r".into(),
            remote: "h".into(),
            delay_notified: true,
            ..proto::Deferred::default()
        }),
        Outcome::Bounced(proto::Bounced {
            reply: "r".into(),
            remote: "h".into(),
        }),
    ];
    let recipient = |outcome| proto::RecipientOutcome {
        recipient: 1,
        outcome: Some(outcome),
        attempt: 5,
        cause: None,
        record: None,
    };
    proto::SettledLetter {
        queue_id: ID.into(),
        recipients: outcomes.map(recipient).into(),
        notifications: vec![notice()],
        events: Vec::new(),
    }
}

fn uids() -> Vec<proto::UidRange> {
    vec![proto::UidRange { first: 1, last: 2 }]
}

fn credential() -> proto::Credential {
    proto::Credential {
        web: None,
        import_id: String::new(),
        disabled: false,
        suspended: false,
        stays_disabled: false,
        epoch: 1,
        password_hash: "h".into(),
        has_scram: true,
        scram_salt: bytes("S"),
        scram_iterations: 5,
        scram_stored_key: bytes("K"),
        scram_server_key: bytes("V"),
        // None before feature level 4.
        app_passwords: Vec::new(),
    }
}

fn replicas() -> proto::RecordReplicasCommand {
    proto::RecordReplicasCommand {
        shard: 1,
        membership_index: 9,
        voters: vec![1, 2],
        learners: vec![3],
    }
}

/// A command of every kind with every field, and its bytes in hexadecimal.
fn golden() -> Vec<(Kind, &'static str)> {
    vec![
        (
            Kind::Accept(notice()),
            "010a410a18303030333034484d415357394e465a5a5a5a5a5a5a5a5a5a120156\
             18032204080110022a014530ac023898024201544a0e080110021a0175200428\
             05320173",
        ),
        (
            Kind::Settle(proto::SettleCommand {
                holder: "q".into(),
                lease_epoch: 2,
                letters: vec![settled()],
            }),
            "011293010a017110021a8b010a18303030333034484d415357394e465a5a5a5a\
             5a5a5a5a5a5a120c080112060a01721201682805121008011a0a08011201721a\
             016820012805120c080122060a017212016828051a410a18303030333034484d\
             415357394e465a5a5a5a5a5a5a5a5a5a12015618032204080110022a014530ac\
             023898024201544a0e080110021a017520042805320173",
        ),
        (
            Kind::ResolveAccept(proto::ResolveAcceptCommand {
                queue_id: ID.into(),
            }),
            "01421a0a18303030333034484d415357394e465a5a5a5a5a5a5a5a5a5a",
        ),
        (
            Kind::Retry(proto::RetryCommand {
                queue_id: ID.into(),
                limit: 2,
                after_queue_id: "a".into(),
            }),
            "011a1f0a18303030333034484d415357394e465a5a5a5a5a5a5a5a5a5a10021a\
             0161",
        ),
        (
            Kind::RemoveLetters(proto::RemoveLettersCommand {
                letters: vec![proto::RemovedLetter {
                    queue_id: ID.into(),
                    recipients: vec![1, 2],
                }],
                bounce: true,
            }),
            "0162220a1e0a18303030333034484d415357394e465a5a5a5a5a5a5a5a5a5a12\
             0201021001",
        ),
        (
            Kind::ControlRecipients(proto::ControlRecipientsCommand {
                letters: vec![proto::RemovedLetter {
                    queue_id: "q".into(),
                    recipients: vec![1],
                }],
                action: proto::ControlAction::Reroute.into(),
                next_hop: "h".into(),
                suspensions_version: 4,
            }),
            "01b2090f0a060a017112010110031a01682004",
        ),
        (
            Kind::ControlRecipients(proto::ControlRecipientsCommand {
                action: proto::ControlAction::Retry.into(),
                ..proto::ControlRecipientsCommand::default()
            }),
            "01b209021006",
        ),
        (
            Kind::SetSuspension(proto::SetSuspensionCommand {
                sender: "s".into(),
                domain: "d".into(),
                step: proto::SuspensionStep::BeginResume.into(),
            }),
            "01ba09080a01731201641802",
        ),
        (
            Kind::SetSuspension(proto::SetSuspensionCommand {
                sender: "a.b".into(),
                domain: String::new(),
                step: proto::SuspensionStep::Suspend.into(),
            }),
            "01ba09070a03612e621801",
        ),
        (
            Kind::AcquireLease(proto::AcquireLeaseCommand {
                holder: "q".into(),
                ttl_ms: 2,
                expected_epoch: 3,
            }),
            "0122070a017110021803",
        ),
        (
            Kind::ReleaseLease(proto::ReleaseLeaseCommand {
                holder: "q".into(),
                lease_epoch: 2,
            }),
            "012a050a01711002",
        ),
        (
            Kind::UploadChunk(proto::UploadChunkCommand {
                upload_id: "u".into(),
                number: 2,
            }),
            "0132050a01751002",
        ),
        (
            Kind::Reap(proto::ReapCommand {
                uploads_before_ms: 1,
                accepted_before_ms: 2,
                filed_before_ms: 3,
                appended_before_ms: 4,
                limit: 5,
            }),
            "013a0a08011002180320042805",
        ),
        (
            Kind::Hold(proto::HoldCommand {
                cut: "c".into(),
                for_ms: 2,
            }),
            "014a050a01631002",
        ),
        (
            Kind::EndHold(proto::EndHoldCommand { cut: "c".into() }),
            "0152030a0163",
        ),
        (
            Kind::ReleaseRemote(proto::ReleaseRemoteCommand {}),
            "015a00",
        ),
        (
            Kind::Deliver(proto::DeliverCommand {
                queue_id: ID.into(),
                targets: vec![target()],
                email: bytes("E"),
                email_size: 4,
                body: Some(body()),
                trace: bytes("T"),
            }),
            "018201380a18303030333034484d415357394e465a5a5a5a5a5a5a5a5a5a1204\
             080110021a014520042a0e080110021a017520042805320173320154",
        ),
        (
            Kind::Append(proto::AppendCommand {
                account: 1,
                mailbox: "m".into(),
                upload_id: "u".into(),
                system_flags: 4,
                keywords: vec!["k".into()],
                internal_date_ms: -6,
                internal_date_offset: -7,
                email: bytes("E"),
                email_size: 9,
                body: Some(body()),
            }),
            "018a012f080112016d1a017520042a016b30faffffffffffffffff01380d4201\
             454809520e080110021a017520042805320173",
        ),
        (
            Kind::CreateMailbox(proto::CreateMailboxCommand {
                account: 1,
                name: "m".into(),
                special_use: proto::SpecialUse::Trash.into(),
                mailbox_limit: 4,
                unshared: false,
            }),
            "01920109080112016d18052004",
        ),
        (
            Kind::CreateMailbox(proto::CreateMailboxCommand {
                unshared: true,
                ..Default::default()
            }),
            "019201022801",
        ),
        (
            Kind::DeleteMailbox(proto::DeleteMailboxCommand {
                account: 1,
                name: "m".into(),
            }),
            "019a0105080112016d",
        ),
        (
            Kind::RenameMailbox(proto::RenameMailboxCommand {
                account: 1,
                from: "m".into(),
                to: "n".into(),
                mailbox_limit: 4,
                limit: 5,
                target_mailbox: 6,
                from_uid: 7,
            }),
            "01a20110080112016d1a016e2004280530063807",
        ),
        (
            Kind::Subscribe(proto::SubscribeCommand {
                account: 1,
                name: "m".into(),
                subscribed: true,
            }),
            "01aa0107080112016d1801",
        ),
        (
            Kind::StoreFlags(proto::StoreFlagsCommand {
                account: 1,
                mailbox: 2,
                uids: uids(),
                operation: proto::FlagOperation::Remove.into(),
                system_flags: 5,
                keywords: vec!["k".into()],
                unchanged_since: Some(7),
                limit: 8,
                packs_rows: false,
            }),
            "01b20115080110021a04080110022003280532016b38074008",
        ),
        (
            Kind::Transfer(proto::TransferCommand {
                account: 1,
                mailbox: 2,
                uids: uids(),
                target: "m".into(),
                mode: proto::TransferMode::Move.into(),
                limit: 6,
            }),
            "01ba0111080110021a040801100222016d28023006",
        ),
        (
            Kind::Expunge(proto::ExpungeCommand {
                account: 1,
                mailbox: 2,
                uids: uids(),
                ignore_deleted_flag: true,
                limit: 5,
                copied: None,
            }),
            "01c2010e080110021a040801100220012805",
        ),
        (
            Kind::ClaimRecent(proto::ClaimRecentCommand {
                account: 1,
                mailbox: 2,
                below: 0,
            }),
            "01ca010408011002",
        ),
        (
            Kind::ClaimRecent(proto::ClaimRecentCommand {
                account: 1,
                mailbox: 2,
                below: 3,
            }),
            "01ca0106080110021803",
        ),
        (
            Kind::InitAccount(proto::InitAccountCommand {
                account: 1,
                address: "a@b".into(),
                credential: Some(credential()),
                quota_octets: 4,
                quota_messages: 5,
                uid_validity_floor: 0,
                archive: false,
            }),
            "0182021f080112036140621a1208011201681801220153280532014b3a015620\
             042805",
        ),
        (
            Kind::InitAccount(proto::InitAccountCommand {
                archive: true,
                ..proto::InitAccountCommand::default()
            }),
            "018202023801",
        ),
        (
            Kind::InitAccount(proto::InitAccountCommand {
                account: 1,
                uid_validity_floor: 6,
                ..proto::InitAccountCommand::default()
            }),
            "0182020408013006",
        ),
        (
            Kind::DropAccount(proto::DropAccountCommand { account: 1 }),
            "018a02020801",
        ),
        (
            Kind::SetCredential(proto::SetCredentialCommand {
                account: 1,
                credential: Some(credential()),
                revoke_app_passwords: false,
                rehash: false,
            }),
            "019202160801121208011201681801220153280532014b3a0156",
        ),
        (
            Kind::SetCredential(proto::SetCredentialCommand {
                account: 1,
                credential: None,
                revoke_app_passwords: true,
                rehash: false,
            }),
            "0192020408011801",
        ),
        (
            Kind::SetCredential(proto::SetCredentialCommand {
                account: 1,
                credential: Some(proto::Credential {
                    import_id: "i".into(),
                    ..proto::Credential::default()
                }),
                revoke_app_passwords: false,
                rehash: true,
            }),
            "0192020b08011204d2050169d00501",
        ),
        (
            Kind::AddAppPassword(proto::AddAppPasswordCommand {
                account: 1,
                password: Some(proto::AppPassword {
                    name: "n".into(),
                    created_ms: 2,
                    salt: bytes("S"),
                    mac: bytes("M"),
                    shared: false,
                }),
                limit: 3,
            }),
            "01da02110801120b0a016e10021a015322014d1803",
        ),
        (
            Kind::RevokeAppPassword(proto::RevokeAppPasswordCommand {
                account: 1,
                name: "n".into(),
            }),
            "01e20205080112016e",
        ),
        (
            Kind::SetQuota(proto::SetQuotaCommand {
                account: 1,
                octets: 2,
                messages: 3,
            }),
            "01ea0206080110021803",
        ),
        (
            Kind::OpenImport(proto::OpenImportCommand {
                account: 1,
                r#move: 2,
            }),
            "019a020408011002",
        ),
        (
            Kind::ImportEmail(proto::ImportEmailCommand {
                account: 1,
                r#move: 2,
                email: 3,
                content: bytes("C"),
                size: 5,
                body: Some(body()),
            }),
            "01a2021b0801100218032201432805320e080110021a017520042805320173",
        ),
        (
            Kind::ImportRows(proto::ImportRowsCommand {
                account: 1,
                r#move: 2,
                family: "f".into(),
                rows: vec![proto::ImportedRow {
                    key: bytes("k"),
                    value: bytes("v"),
                }],
            }),
            "01aa020f080110021a016622060a016b120176",
        ),
        (
            Kind::FinishImport(proto::FinishImportCommand {
                account: 1,
                r#move: 2,
                row: bytes("r"),
                limit: 4,
            }),
            "01b20209080110021a01722004",
        ),
        (
            Kind::CloseForMove(proto::CloseForMoveCommand {
                account: 1,
                r#move: 2,
                for_good: false,
            }),
            "01ba020408011002",
        ),
        (
            Kind::CloseForMove(proto::CloseForMoveCommand {
                account: 1,
                r#move: 2,
                for_good: true,
            }),
            "01ba0206080110021801",
        ),
        (
            Kind::LeaveAccount(proto::LeaveAccountCommand {
                account: 1,
                r#move: 2,
                to: 3,
                ..Default::default()
            }),
            "01c20206080110021803",
        ),
        (
            Kind::AbandonImport(proto::AbandonImportCommand {
                account: 1,
                r#move: 2,
                home: 3,
                limit: 4,
            }),
            "01ca02080801100218032004",
        ),
        (
            Kind::ReopenAccount(proto::ReopenAccountCommand {
                account: 1,
                r#move: 2,
                unless_for_good: false,
            }),
            "01d2020408011002",
        ),
        (
            Kind::ReopenAccount(proto::ReopenAccountCommand {
                account: 1,
                r#move: 2,
                unless_for_good: true,
            }),
            "01d20206080110021801",
        ),
        (
            Kind::AddDomain(proto::AddDomainCommand { domain: "b".into() }),
            "018203030a0162",
        ),
        (
            Kind::RemoveDomain(proto::RemoveDomainCommand { domain: "b".into() }),
            "018a03030a0162",
        ),
        (
            Kind::CreateAccount(proto::CreateAccountCommand {
                domain: "b".into(),
                local_part: "a".into(),
                address: "A@b".into(),
                credential: Some(credential()),
                mail_shards: 5,
                quota_octets: 6,
                quota_messages: 7,
                profile: None,
            }),
            "019203250a01621201611a03414062221208011201681801220153280532014b\
             3a0156280530063807",
        ),
        (
            Kind::ActivateAccount(proto::ActivateAccountCommand { account: 1 }),
            "019a03020801",
        ),
        (
            Kind::CloseAccount(proto::CloseAccountCommand {
                domain: "b".into(),
                local_part: "a".into(),
            }),
            "01a203060a0162120161",
        ),
        (
            Kind::ForgetAccount(proto::ForgetAccountCommand {
                account: 1,
                last_uid_validity: 0,
            }),
            "01aa03020801",
        ),
        (
            Kind::ForgetAccount(proto::ForgetAccountCommand {
                account: 1,
                last_uid_validity: 2,
            }),
            "01aa030408011002",
        ),
        (
            Kind::SetAlias(proto::SetAliasCommand {
                domain: "b".into(),
                local_part: "a".into(),
                address: "A@b".into(),
                targets: vec!["c@d".into()],
                if_targets: Vec::new(),
            }),
            "01b203100a01621201611a034140622203634064",
        ),
        (
            Kind::SetAlias(proto::SetAliasCommand {
                if_targets: vec!["c@d".into()],
                ..proto::SetAliasCommand::default()
            }),
            "01b203052a03634064",
        ),
        (
            Kind::RemoveAlias(proto::RemoveAliasCommand {
                domain: "b".into(),
                local_part: "a".into(),
                ..Default::default()
            }),
            "01ba03060a0162120161",
        ),
        (
            Kind::MarkImported(proto::MarkImportedCommand {
                addresses: vec!["a@b".into()],
            }),
            "01a219050a03614062",
        ),
        (
            Kind::AllocateNode(proto::AllocateNodeCommand {
                endpoint: "e".into(),
            }),
            "01c203030a0165",
        ),
        (
            Kind::RecordNode(proto::RecordNodeCommand {
                node: 2,
                endpoint: "e".into(),
                zone: Some(String::new()),
                state: proto::NodeState::Draining.into(),
                replaced_by: 4,
            }),
            "01ca030b08021201651a0020032804",
        ),
        (
            Kind::RecordReplicas(replicas()),
            "01d2030b080110091a020102220103",
        ),
        (
            Kind::BeginMove(proto::BeginMoveCommand {
                shard: 1,
                from: 2,
                to: 3,
                cause: proto::MoveCause::Balance.into(),
                limit: 5,
            }),
            "01da030a08011002180320042805",
        ),
        (
            Kind::EndMove(proto::EndMoveCommand {
                shard: 1,
                r#move: 7,
                replicas: Some(replicas()),
            }),
            "01e20311080110071a0b080110091a020102220103",
        ),
        (
            Kind::BeginAccountMove(proto::BeginAccountMoveCommand {
                domain: "b".into(),
                local_part: "a".into(),
                to: 3,
                mail_shards: 4,
            }),
            "01ea030a0a016212016118032004",
        ),
        (
            Kind::SwitchAccount(proto::SwitchAccountCommand {
                account: 1,
                r#move: 2,
            }),
            "01f2030408011002",
        ),
        (
            Kind::EndAccountMove(proto::EndAccountMoveCommand {
                account: 1,
                r#move: 2,
            }),
            "01fa030408011002",
        ),
        (
            Kind::Checksum(proto::ChecksumCommand::default()),
            "01820400",
        ),
        (
            Kind::Checksum(proto::ChecksumCommand { bodies_upto: 5 }),
            "018204020805",
        ),
        (
            Kind::SetEpoch(proto::SetEpochCommand { epoch: 7 }),
            "01d214020807",
        ),
        (
            Kind::Jump(proto::JumpCommand {
                tokens: vec![proto::VolumeToken { node: 1, token: 2 }],
                begin: Some(proto::CounterJump {
                    epoch: 3,
                    time_ms: 4,
                    uids: 5,
                    mod_seqs: 6,
                    next_account: 0,
                }),
                rows: 7,
                paused_for: 8,
                cold_start: None,
            }),
            "01da141b0a0b08011102000000000000001208080310041805200618072008",
        ),
        (
            Kind::Jump(proto::JumpCommand {
                cold_start: Some(proto::ColdStart {
                    time_ms: 2,
                    stopped_ms: 3,
                    has_margin: true,
                    pauses_erasure: true,
                }),
                ..proto::JumpCommand::default()
            }),
            "01da140a2a080802100318012001",
        ),
        (
            Kind::Archived(proto::ArchivedCommand {
                history: "h".into(),
                upto: 2,
                known: vec![Cause { shard: 3, index: 4 }],
                gap: true,
                off: true,
            }),
            "01c2250f0a016810021a040803100420012801",
        ),
        (
            Kind::Closed(proto::ClosedCommand {
                closure: proto::Closure::Sealed.into(),
                fenced_by: 3,
            }),
            "01ca250408021003",
        ),
        (
            Kind::RaiseLevel(proto::RaiseLevelCommand { level: 2 }),
            "018a04020802",
        ),
        (
            Kind::CallOffAccountMove(proto::CallOffAccountMoveCommand {
                domain: "b".into(),
                local_part: "a".into(),
            }),
            "019204060a0162120161",
        ),
        (
            Kind::RecordQuota(proto::SetQuotaCommand {
                account: 1,
                octets: 2,
                messages: 3,
            }),
            "019a0406080110021803",
        ),
        (
            Kind::SetForward(proto::SetForwardCommand {
                account: 2,
                forward: Some(proto::Forward {
                    targets: vec!["t".into()],
                    no_copy: true,
                }),
            }),
            "01f20109080212050a01741001",
        ),
        (
            Kind::SetDomainAlias(proto::SetDomainAliasCommand {
                domain: "a".into(),
                target: "b".into(),
            }),
            "01fa01060a0161120162",
        ),
        (
            Kind::IndexTargets(proto::IndexTargetsCommand { limit: 5 }),
            "01 821902 0805",
        ),
        (
            Kind::ChangeAlias(proto::ChangeAliasCommand {
                domain: "d".into(),
                local_part: "l".into(),
                targets: vec!["a".into()],
                if_targets: vec!["b".into()],
                forget: vec!["c".into()],
            }),
            "01 8a190f 0a0164 12016c 1a0161 220162 2a0163",
        ),
        (
            Kind::SetDomainLimits(proto::SetDomainLimitsCommand {
                domain: "d".into(),
                limits: Some(proto::DomainLimits {
                    accounts: 1,
                    quota_octets: 2,
                    storage_octets: 3,
                    daily_recipients: 4,
                    renamed_to: "e".into(),
                }),
            }),
            "01 921910 0a0164 120b 0801 1002 1803 2004 2a0165",
        ),
        (
            Kind::RecordDomainUsage(proto::RecordDomainUsageCommand {
                domain: "d".into(),
                octets: 2,
            }),
            "01 9a1905 0a0164 1002",
        ),
        (
            Kind::IndexAliases(proto::IndexAliasesCommand { limit: 5 }),
            "01d20c020805",
        ),
        (
            Kind::InitAccounts(proto::InitAccountsCommand {
                accounts: vec![proto::InitAccountCommand {
                    account: 2,
                    ..Default::default()
                }],
            }),
            "01da0c040a020802",
        ),
        (
            Kind::RecordBackup(proto::RecordBackupCommand { taken_ms: 9 }),
            "01ca04020809",
        ),
        (
            Kind::RecordAct(proto::RecordActCommand {
                event: bytes("E"),
                keep_records: 2,
                keep_ms: 3,
                bulk: false,
            }),
            "01c204070a014510021803",
        ),
        (
            Kind::RecordAct(proto::RecordActCommand {
                bulk: true,
                ..Default::default()
            }),
            "01c20403900d01",
        ),
        (
            Kind::AppendEvents(proto::AppendEventsCommand {
                floor: 5,
                ..Default::default()
            }),
            "01e20803900d05",
        ),
        (
            Kind::AppendEvents(proto::AppendEventsCommand {
                writer: 1,
                number: 2,
                mail: Some(proto::TrackingBatch {
                    events: bytes("e"),
                    count: 1,
                    terms: bytes("t"),
                    latest_ms: 4,
                    earliest_ms: 3,
                }),
                refusals: Some(proto::TrackingBatch::default()),
                keep_ms: 5,
                keep_mail_bytes: 6,
                keep_refusal_bytes: 7,
                floor: 0,
                pending_from: None,
                pending_to: None,
                sent: Vec::new(),
                index_secret: bytes(""),
            }),
            "01e2082109010000000000000010021a0c0a016510011a0174200428032200280530063807",
        ),
        (
            Kind::PutRecord(proto::PutRecordRequest {
                kind: proto::RecordKind::Dkim.into(),
                key: "k".into(),
                value: bytes("v"),
                if_version: Some(0),
                ttl_ms: 5,
            }),
            "01d2040c080212016b1a017620002805",
        ),
        (
            Kind::ImportMailbox(proto::ImportMailboxCommand {
                account: 1,
                name: "a".into(),
                uid_validity: 3,
                uid_next: 4,
                finish: true,
            }),
            "0182050b0801120161180320042801",
        ),
        (
            Kind::RememberImported(proto::RememberImportedCommand {
                account: 1,
                folder: 2,
                remember: vec![bytes("a")],
                forget: vec![bytes("b")],
            }),
            "0192050a080110021a0161220162",
        ),
        (
            Kind::AppendAll(proto::AppendAllCommand {
                account: 1,
                messages: vec![proto::AppendCommand {
                    account: 1,
                    ..proto::AppendCommand::default()
                }],
                replaced_mailbox: 3,
                replaced_uid: 4,
            }),
            "01c2070a08011202080118032004",
        ),
        (
            Kind::AppendImported(proto::AppendImportedCommand {
                append: Some(proto::AppendCommand {
                    account: 1,
                    ..proto::AppendCommand::default()
                }),
                origin: Some(proto::MessageOrigin {
                    uid_validity: 1,
                    uid: 2,
                    pop3_uidl: "p".into(),
                    kept: None,
                }),
                after_upload_id: "u".into(),
            }),
            "018a05100a0208011207080110021a01701a0175",
        ),
        (
            Kind::AppendImported(proto::AppendImportedCommand {
                origin: Some(proto::MessageOrigin {
                    kept: Some(proto::KeptOrigin {
                        reason: 1,
                        mailbox: "m".into(),
                        special_use: 2,
                        deleted_ms: 3,
                        removal: 4,
                    }),
                    ..proto::MessageOrigin::default()
                }),
                ..proto::AppendImportedCommand::default()
            }),
            "018a050f120d220b080112016d180220032804",
        ),
        (
            Kind::Accept(proto::AcceptCommand {
                release_ms: 1,
                ..proto::AcceptCommand::default()
            }),
            "010a03b00e01",
        ),
        (
            Kind::EndSchedule(proto::EndScheduleCommand {
                queue_id: "q".into(),
                cancel: true,
            }),
            "01b20e050a01711001",
        ),
        (
            Kind::WriteDocuments(proto::WriteDocumentsCommand {
                account: 1,
                writes: vec![proto::DocumentWrite {
                    kind: proto::DocumentKind::Submission.into(),
                    id: "a".into(),
                    value: bytes("b"),
                    if_version: Some(0),
                    expires_ms: 5,
                    recreate: true,
                }],
            }),
            "01ba0e12 0801 120e 0802 120161 1a0162 2000 2805 3001",
        ),
        (
            Kind::SnoozeEmails(proto::SnoozeEmailsCommand {
                account: 1,
                emails: vec![proto::SnoozedEmail {
                    email: 2,
                    mailbox: 3,
                    until_ms: 4,
                }],
            }),
            "01820f0a 0801 1206 0802 1003 1804",
        ),
        (
            Kind::ChangeSenders(proto::ChangeSendersCommand {
                account: 1,
                changes: vec![proto::SenderChange {
                    key: bytes("k"),
                    entry: Some(proto::SenderEntry {
                        sender: "a".into(),
                        list: proto::SenderList::Block.into(),
                    }),
                }],
                correspondents: vec![bytes("c")],
                tag_spam: None,
            }),
            "01921211 0801 120a 0a016b 1205 0a0161 1002 1a0163",
        ),
        (
            Kind::ChangeSenders(proto::ChangeSendersCommand {
                account: 1,
                tag_spam: Some(true),
                ..Default::default()
            }),
            "01921205 0801 c02f01",
        ),
        (
            Kind::SetSendingLimit(proto::SetSendingLimitCommand {
                account: 1,
                limit: Some(proto::SendingLimit {
                    per_hour: Some(0),
                    per_day: Some(3),
                }),
            }),
            "01 c22f08 0801 1204 0800 1003",
        ),
        (
            Kind::SetSplit(proto::SetSplitCommand {
                domain: "d".into(),
                key: bytes("k"),
            }),
            "01 b23106 0a0164 12016b",
        ),
        (
            Kind::SwitchAccounts(proto::SwitchAccountsCommand {
                accounts: vec![1, 2],
                back: true,
            }),
            "01 ba3106 0a020102 1001",
        ),
        (
            Kind::SetDomainSending(proto::SetDomainSendingCommand {
                domain: "d".into(),
                send_only: Some(false),
                grant: 1,
                revoke: 2,
            }),
            "01 c23109 0a0164 1000 1801 2002",
        ),
        (
            Kind::WakeEmails(proto::WakeEmailsCommand {
                account: 1,
                due_ms: 2,
            }),
            "018a0f04 0801 1002",
        ),
        (
            Kind::WriteBlob(proto::WriteBlobCommand {
                discard: 0,
                account: 1,
                chunk: Some(proto::BlobChunk {
                    blob: 7,
                    number: 1,
                    data: bytes("a"),
                }),
            }),
            "01e20d0b 0801 1207 0807 1001 1a0161",
        ),
        (
            Kind::UpdateEmails(proto::UpdateEmailsCommand {
                account: 1,
                if_mod_seq: Some(2),
                updates: vec![proto::EmailUpdate {
                    email: 1,
                    destroy: true,
                    replace_flags: true,
                    add_flags: Some(proto::EmailFlags {
                        system_flags: 1,
                        keywords: vec!["k".into()],
                    }),
                    remove_flags: Some(proto::EmailFlags::default()),
                    replace_mailboxes: true,
                    add_mailboxes: vec![7],
                    remove_mailboxes: vec![8],
                    copied: None,
                }],
            }),
            "01920d1d 0801 1002 1a17 0801 1001 1801 2205080112016b 2a00 3001 3a0107 420108",
        ),
        (
            Kind::EditMailbox(proto::EditMailboxCommand {
                account: 1,
                if_mod_seq: Some(2),
                edit: Some(proto::MailboxEdit {
                    mailbox: 1,
                    place: Some(proto::MailboxPlace {
                        parent: 1,
                        name: "n".into(),
                    }),
                    special_use: Some(3),
                    sort_order: Some(4),
                    subscribed: Some(true),
                    destroy: true,
                    remove_emails: true,
                    provisional: false,
                }),
                mailbox_limit: 4,
            }),
            "019a0d1b 0801 1002 1a13 0801 1205080112016e 1803 2004 2801 3001 3801 2004",
        ),
        (
            Kind::BackfillCatalog(proto::BackfillCatalogCommand {
                account: 1,
                limit: 2,
            }),
            "01f2060408011002",
        ),
        (
            Kind::SetMetadata(proto::SetMetadataCommand {
                account: 1,
                mailbox: "a".into(),
                entries: vec![proto::MetadataEntry {
                    name: "b".into(),
                    value: Some(bytes("c")),
                }],
            }),
            "01fa060d08011201611a060a0162120163",
        ),
        (
            Kind::SetWebLogins(proto::SetWebLoginsCommand {
                account: 1,
                if_epoch: 2,
                if_version: 3,
                logins: Some(proto::WebLogins::default()),
                password: Some(proto::Credential::default()),
                revoke_app_passwords: true,
            }),
            "01c20c13 0801 1002 190300000000000000 2200 2a00 3001",
        ),
        (
            Kind::SetGrant(proto::SetGrantCommand {
                account: 1,
                grant: Some(proto::Grant::default()),
            }),
            "01ca0c04 0801 1200",
        ),
        (
            Kind::SetDisabled(proto::SetDisabledCommand {
                account: 2,
                disabled: true,
                ..Default::default()
            }),
            "01da040408021001",
        ),
        (
            Kind::SetDisabled(proto::SetDisabledCommand {
                suspension: true,
                domain: "d".into(),
                ..Default::default()
            }),
            "01da0407 f04201 fa420164",
        ),
        (
            Kind::Deliver(proto::DeliverCommand {
                targets: vec![proto::DeliverTarget {
                    destination: Some(proto::Destination {
                        special_use: proto::SpecialUse::Junk.into(),
                        fields: "F".into(),
                        ..proto::Destination::default()
                    }),
                    ..target()
                }],
                ..proto::DeliverCommand::default()
            }),
            "0182010e120c080110021a060803e2030146",
        ),
        (
            Kind::ChangeScripts(proto::ChangeScriptsCommand {
                account: 1,
                changes: vec![
                    proto::script_change::Change::Put(proto::PutScript {
                        script: Some(proto::ScriptKey::named("a")),
                        source: bytes("s"),
                        create_only: true,
                    })
                    .into(),
                    proto::script_change::Change::Rename(proto::RenameScript {
                        script: Some(proto::ScriptKey::with_id(1)),
                        new_name: "b".into(),
                    })
                    .into(),
                    proto::script_change::Change::Delete(proto::ScriptKey::with_id(2)).into(),
                    proto::script_change::Change::Activate(proto::ScriptKey::with_id(3)).into(),
                    proto::script_change::Change::Vacation(proto::VacationResponse::default())
                        .into(),
                ],
                if_version: Some(4),
            }),
            "01c2092d 0801 120c0a0a0a031201611201731801 120912070a020801120162 12041a020802 \
             120422020803 12022a00 1804",
        ),
        (
            Kind::Deliver(proto::DeliverCommand {
                targets: vec![proto::DeliverTarget {
                    destination: Some(proto::Destination {
                        plan: Some(proto::FilterPlan {
                            version: 1,
                            copies: vec![proto::PlannedCopy {
                                mailbox: "a".into(),
                                create: true,
                                special_use: 3,
                                system_flags: 4,
                                keywords: vec!["k".into()],
                                edit: 0,
                            }],
                            messages: vec![proto::PlannedMessage {
                                queue_id: "q".into(),
                                envelope: bytes("e"),
                                recipients: 3,
                                offset: 4,
                                length: 5,
                                edit: 0,
                                separate: Bytes::new(),
                            }],
                            checks: vec![proto::RecordCheck {
                                key: bytes("k"),
                                seen: true,
                                ttl_ms: 3,
                            }],
                            summary: "s".into(),
                            rejection: "r".into(),
                            mailbox_limit: 7,
                            edits: Vec::new(),
                            withheld: Vec::new(),
                        }),
                        ..proto::Destination::default()
                    }),
                    ..target()
                }],
                ..proto::DeliverCommand::default()
            }),
            "0182013a 1238 08011002 1a32 b2092f 0801 120c0a01611001180320042a016b \
             1a0c0a0171120165180320042805 22070a016b10011803 2a0173 320172 3807",
        ),
        (
            Kind::BeginPack(proto::BeginPackCommand {
                pack: Some(proto::Pack {
                    cluster: "c".into(),
                    key: bytes("k"),
                    size: 5,
                    checksum: bytes("s"),
                    ..proto::Pack::default()
                }),
            }),
            "01 d20f0d 0a0b 1a0163 22016b 2805 320173",
        ),
        (
            Kind::CommitPack(proto::CommitPackCommand {
                pack: 1,
                bodies: vec![proto::commit_pack_command::Body {
                    index: 2,
                    number: 3,
                    place: Some(proto::PackedBody {
                        pack: 1,
                        offset: 4,
                        size: 5,
                        length: 6,
                    }),
                    source: Some(proto::commit_pack_command::body::Source::Email(7)),
                }],
                close: true,
            }),
            "01 da0f16 0801 1210 0802 1003 1a08 0801100418052006 2007 1801",
        ),
        (
            Kind::ForgetPacks(proto::ForgetPacksCommand { packs: vec![1, 2] }),
            "01 e20f04 0a020102",
        ),
        (
            Kind::PinPacks(proto::PinPacksCommand {
                step: 2,
                backup: "b".into(),
                location: "l".into(),
                cluster: "c".into(),
            }),
            "01 ea0f0b 0802 120162 1a016c 220163",
        ),
        (Kind::AdoptPacks(proto::AdoptPacksCommand {}), "01 f20f00"),
        (
            Kind::LostBody(proto::LostBodyCommand {
                step: Some(LostStep::Repair(proto::lost_body_command::Repair {
                    email: Some(proto::LostEmail {
                        email: 1,
                        index: 2,
                        number: 3,
                    }),
                    body: Some(proto::BodySource {
                        length: 4,
                        ..proto::BodySource::default()
                    }),
                })),
            }),
            "01 ca150e 0a0c 0a06 0801 1002 1803 1202 1004",
        ),
        (
            Kind::ClaimBucket(proto::ClaimBucketCommand {
                claim: Some(proto::BucketClaim {
                    cluster: "c".into(),
                    generation: 2,
                    token: 3,
                    volumes: vec![proto::NodeVolume {
                        node: 4,
                        volume: "v".into(),
                    }],
                }),
                previous: 5,
                confirmed: true,
            }),
            "01 9a1622 0a15 0a0163 1002 190300000000000000 2205 0804 120176 110500000000000000 1801",
        ),
        (
            Kind::MarkHistory(proto::MarkHistoryCommand {
                token: 1,
                again: true,
            }),
            "01 a2160b 090100000000000000 1001",
        ),
        (
            Kind::Merge(proto::MergeCommand {
                subject: Some(proto::merge_command::Subject::Emails(proto::MergedEmails {
                    account: 1,
                    step: 2,
                    emails: vec![proto::merged_emails::Email {
                        email: 3,
                        queue_id: "q".into(),
                        recipients: vec![4],
                    }],
                })),
            }),
            "01 f22910 0a0e 0801 1002 1a08 0803 120171 1a0104",
        ),
        (
            Kind::Merge(proto::MergeCommand {
                subject: Some(proto::merge_command::Subject::Message(
                    proto::MergedMessage {
                        queue_id: "q".into(),
                        check: true,
                        envelope: "e".into(),
                        email: "m".into(),
                        trace: "t".into(),
                        recipients: vec![proto::RecipientState::default()],
                        upload_id: "u".into(),
                        chunks: 8,
                        size: 9,
                    },
                )),
            }),
            "01 f22919 1217 0a0171 1001 1a0165 22016d 2a0174 3200 3a0175 4008 4809",
        ),
        (
            Kind::Merge(proto::MergeCommand {
                subject: Some(proto::merge_command::Subject::Outcomes(
                    proto::MergedOutcomes {
                        queue_id: "q".into(),
                        step: 2,
                        recipients: vec![proto::RecipientState::default()],
                    },
                )),
            }),
            "01 f22909 1a07 0a0171 1002 1a00",
        ),
        (
            Kind::RestoreKept(proto::RestoreKeptCommand {
                account: 1,
                ids: vec![2],
                target: "t".into(),
                mailbox_limit: 4,
            }),
            "01 a2100a 0801 120102 1a0174 2004",
        ),
        (
            Kind::Quarantine(proto::QuarantineCommand {
                step: 1,
                messages: vec![proto::QuarantineChange {
                    queue_id: "q".into(),
                    recipients: vec![2],
                }],
                state: Some(proto::QuarantineState {
                    rule: "r".into(),
                    rule_domain: "s".into(),
                    domain: "d".into(),
                    reason: "w".into(),
                    expires_ms: 5,
                    bounce: true,
                    removal: 7,
                }),
                time_ms: 4,
            }),
            "01 a22e20 0801 1206 0a0171 120102 1a12 0a0172 120173 1a0164 220177 2805 3001 3807 2004",
        ),
        (
            Kind::Accept(proto::AcceptCommand {
                quarantined: vec![proto::QuarantinedRecipients {
                    recipients: vec![1],
                    state: Some(proto::QuarantineState::default()),
                }],
                ..proto::AcceptCommand::default()
            }),
            "01 0a08 a22e05 0a0101 1200",
        ),
        (
            Kind::RemoveMessages(proto::RemoveMessagesCommand {
                account: 1,
                removal: 2,
                mailbox: 3,
                uids: vec![proto::UidRange { first: 4, last: 5 }],
                kept: vec![6],
            }),
            "01 aa2e0f 0801 1002 1803 2204 0804 1005 2a0106",
        ),
        (
            Kind::UndoRemoval(proto::UndoRemovalCommand {
                restore: Some(proto::RestoreKeptCommand::default()),
                removal: 2,
            }),
            "01 b22e04 0a00 1002",
        ),
        (
            Kind::PurgeKept(proto::PurgeKeptCommand {
                account: 1,
                limit: 2,
            }),
            "01 aa1004 0801 1002",
        ),
        (
            Kind::ExpireKept(proto::ExpireKeptCommand {
                accounts: vec![1],
                before_ms: 2,
                size_limit: 3,
                limit: 4,
                clock_ms: 5,
            }),
            "01 b2100b 0a0101 1002 1803 2004 2805",
        ),
        (
            Kind::ChangeAccountStatus(proto::ChangeAccountStatusCommand {
                account: 1,
                change: 2,
                reason: "r".into(),
                version: 4,
                last_uid_validity: 5,
            }),
            "01 f2100b 0801 1002 1a0172 2004 2805",
        ),
        (
            Kind::PutGroup(proto::PutGroupCommand {
                group: 1,
                address: "a".into(),
                domain: "d".into(),
                local_part: "l".into(),
                name: Some("n".into()),
                senders: Some(3),
                named_senders: vec![7],
                add: vec![proto::GroupMember::default()],
                remove: vec![proto::GroupMember::default()],
                senders_from_source: false,
            }),
            "01 b21317 0801 120161 1a0164 22016c 2a016e 3003 3a0107 4a00 5200",
        ),
        (
            Kind::DeleteGroup(proto::DeleteGroupCommand { group: 1 }),
            "01 ba1302 0801",
        ),
        (
            Kind::PutGroup(proto::PutGroupCommand {
                senders_from_source: true,
                ..Default::default()
            }),
            "01 b21303 b01d01",
        ),
        (
            Kind::RemoveGroup(proto::RemoveGroupCommand {
                group: 1,
                purge_before_ms: Some(2),
            }),
            "01 b21d04 0801 1002",
        ),
        (
            Kind::RestoreGroup(proto::RestoreGroupCommand {
                group: 1,
                address: "A@b".into(),
                domain: "b".into(),
                local_part: "a".into(),
                source: 2,
            }),
            "01 ba1d0f 0801 1203414062 1a0162 220161 2802",
        ),
        (
            Kind::RenameGroup(proto::RenameGroupCommand {
                group: 1,
                address: "A@b".into(),
                domain: "b".into(),
                local_part: "a".into(),
            }),
            "01 c2130d 0801 1203414062 1a0162 220161",
        ),
        (
            Kind::SetAccountStatus(proto::SetAccountStatusCommand {
                account: 1,
                version: 2,
                held: true,
                removed: true,
                address: "a".into(),
            }),
            "01 fa100c 0801 1002 1801 2001 e2120161",
        ),
        (
            Kind::SetAccountName(proto::SetAccountNameCommand {
                account: 1,
                name: "a".into(),
            }),
            "01 e21205 0801 120161",
        ),
        (
            Kind::SetAccountKind(proto::SetAccountKindCommand {
                account: 1,
                shared: true,
                room: true,
                leave_groups: true,
            }),
            "01 921c08 0801 1001 1801 2001",
        ),
        (
            Kind::RenameAccount(proto::RenameAccountCommand {
                account: 1,
                domain: "b".into(),
                local_part: "a".into(),
                address: "A@b".into(),
            }),
            "01 ea120d 0801 120162 1a0161 2203414062",
        ),
        (
            Kind::RenameDomain(proto::RenameDomainCommand {
                from: "a".into(),
                to: "b".into(),
                limit: 3,
            }),
            "01 f21208 0a0161 120162 1803",
        ),
        (
            Kind::AddSamples(proto::AddSamplesRequest {
                samples: vec![proto::SpamSample {
                    account: 7,
                    fingerprint: 9,
                    spam: true,
                    features: bytes("f"),
                    origin: proto::SampleOrigin::Move.into(),
                    sequence: 0,
                    digest: 0,
                }],
                withdrawn: Vec::new(),
            }),
            "01 c21114 0a12 0807 110900000000000000 1801 220166 2802",
        ),
        (
            Kind::AddSamples(proto::AddSamplesRequest {
                samples: vec![proto::SpamSample {
                    origin: proto::SampleOrigin::Read.into(),
                    digest: 5,
                    ..Default::default()
                }],
                withdrawn: vec![proto::SampleKey {
                    account: 7,
                    fingerprint: 9,
                }],
            }),
            "01 c2111d 0a0d 28f805 c12f0500000000000000 c22f0b 0807 110900000000000000",
        ),
        (
            Kind::ForgetSamples(proto::ForgetSamplesCommand { account: Some(7) }),
            "01 ca1102 0807",
        ),
        (
            Kind::SetAcl(proto::SetAclCommand {
                account: 1,
                mailbox: 2,
                name: "n".into(),
                changes: vec![proto::AclChange {
                    principal: 7,
                    grantee: String::new(),
                    mode: proto::AclMode::Add.into(),
                    rights: 3,
                    across: false,
                }],
                replace: true,
                collection: 4,
            }),
            "01 a21514 0801 1002 1a016e 2206 0807 1801 2003 2801 f01504",
        ),
        (
            Kind::Delegated(proto::DelegatedCommand {
                account: 1,
                principals: vec![7],
                command: bytes("C"),
                urgent: true,
            }),
            "01 aa150a 0801 120107 1a0143 2001",
        ),
        (
            Kind::Sequenced(proto::SequencedCommand {
                account: 1,
                sequence: Some(proto::Sequence {
                    client: 7,
                    number: 2,
                    once: true,
                }),
                command: bytes("C"),
                urgent: true,
            }),
            "01 d23716 0801 120d 090700000000000000 1002 1801 1a0143 2001",
        ),
        (
            Kind::SetShareHints(proto::SetShareHintsCommand {
                owner: 1,
                mod_seq: 2,
                present: vec![7],
                absent: vec![8],
                with_collections: vec![8],
                across: Vec::new(),
            }),
            "01 b2150e 0801 1002 1a0107 220108 f2150108",
        ),
        (
            Kind::ChangeCollections(proto::ChangeCollectionsCommand {
                account: 1,
                principals: vec![7],
                request_id: "r".into(),
                changes: vec![proto::CollectionChange {
                    change: Some(Change::Remove(4)),
                }],
                if_version: Some(0),
                scheduling: Some(proto::SchedulingPlan::default()),
                recoverable_since_ms: 5,
            }),
            "01 f21512 0801 120107 1a0172 22021804 2800 3200 3805",
        ),
        (
            Kind::SetSendGrant(proto::SetSendGrantCommand {
                owner: 1,
                principal: 7,
                send_as: Some(true),
                send_on_behalf: Some(false),
                across: false,
            }),
            "01 ba1508 0801 1007 1801 2000",
        ),
        (
            Kind::SetSendGrant(proto::SetSendGrantCommand {
                across: true,
                ..Default::default()
            }),
            "01 ba1503 d01901",
        ),
        (
            Kind::SetShareHints(proto::SetShareHintsCommand {
                across: vec![7],
                ..Default::default()
            }),
            "01 b21504 d2190107",
        ),
        (
            Kind::SetOrganisation(proto::SetOrganisationCommand {
                name: "n".into(),
                domains: vec!["d".into()],
                leave: true,
            }),
            "01 d21908 0a016e 120164 1801",
        ),
        (
            Kind::SetRules(proto::SetRulesCommand {
                domain: "d".into(),
                if_version: 1,
                list: Some(proto::RuleList {
                    version: 2,
                    rules: vec![postino_proto::mail::v1::Rule {
                        id: 3,
                        name: "n".into(),
                        ..Default::default()
                    }],
                }),
            }),
            "01 b22c10 0a0164 1001 1a09 0802 1205 0803 1a016e",
        ),
        (
            Kind::LinkExternal(proto::LinkExternalCommand {
                principal: 7,
                source: proto::ExternalSource::Ldap.into(),
                link: Some(proto::ExternalLink {
                    external_id: "i".into(),
                    disabled: true,
                    aliases: vec!["a".into()],
                    attributes: bytes("b"),
                    created_ms: 1,
                    modified_ms: 2,
                    password_stamp: String::new(),
                }),
            }),
            "01 821415 0807 1001 1a0f 0a0169 1001 1a0161 220162 2801 3002",
        ),
        (
            Kind::LinkExternal(proto::LinkExternalCommand {
                principal: 7,
                source: proto::ExternalSource::Ldap.into(),
                link: Some(proto::ExternalLink {
                    password_stamp: "s".into(),
                    ..proto::ExternalLink::default()
                }),
            }),
            "01 82140a 0807 1001 1a04 a21a0173",
        ),
        (
            Kind::SetAdoption(proto::SetAdoptionCommand {
                account: 7,
                adoption: proto::Adoption::Allowed.into(),
            }),
            "01 a21a04 0807 1002",
        ),
        (
            Kind::Accept(proto::AcceptCommand {
                application: bytes("a"),
                ..Default::default()
            }),
            "01 0a04 923a0161",
        ),
        (
            Kind::AppendEvents(proto::AppendEventsCommand {
                sent: vec![proto::SentUpdate::default()],
                ..Default::default()
            }),
            "01 e20803 923a00",
        ),
        (
            Kind::AppendEvents(proto::AppendEventsCommand {
                index_secret: bytes("s"),
                ..Default::default()
            }),
            "01 e20804 f2420173",
        ),
        (
            application(ApplicationChange::Unsent(proto::SentMessage {
                queue_id: "q".into(),
                account: 2,
                from: "f".into(),
                subject: "s".into(),
                reply_to: vec!["r".into()],
                recipients: vec![proto::SentRecipient {
                    address: "a".into(),
                    field: 2,
                    state: 3,
                    reply: "r".into(),
                    seen: 5,
                }],
                tags: vec![proto::SentTag {
                    name: "n".into(),
                    value: "v".into(),
                }],
                created_ms: 8,
                release_ms: 9,
                reference: bytes("x"),
                key: Some(proto::IdempotencyKey {
                    hash: bytes("h"),
                    fingerprint: bytes("f"),
                    item: 3,
                }),
                webhooks: vec![7],
                message_id: "m".into(),
                ..Default::default()
            })),
            "01 923a44 0a42 0a0171 1002 1a0166 220173 2a0172 320c 0a0161 1002 1803 220172 2805
             3a06 0a016e 120176 4008 4809 520178 5a08 0a0168 120166 1803
             6208 0700000000000000 6a016d",
        ),
        (
            application(ApplicationChange::Update(proto::SentUpdate {
                queue_id: "q".into(),
                recipient: 2,
                state: 3,
                reply: "r".into(),
                suppress: true,
                ..Default::default()
            })),
            "01 923a0e 120c 0a0171 1002 1803 220172 2801",
        ),
        (
            application(ApplicationChange::Suppressed(
                proto::ChangeSuppressedRequest {
                    account: Some(proto::Account {
                        account: 1,
                        shard: 2,
                    }),
                    add: vec![proto::SuppressedAddress {
                        address: "a".into(),
                        complaint: true,
                        created_ms: 3,
                        queue_id: "q".into(),
                        manual: false,
                    }],
                    lift: vec!["l".into()],
                },
            )),
            "01 923a17 1a15 0a04 0801 1002 120a 0a0161 1001 1803 220171 1a016c",
        ),
        (
            application(ApplicationChange::Finish(proto::FinishSentEventsRequest {
                shard: 1,
                account: 2,
                webhook: 3,
                done: vec![4],
                failed: vec![5],
                ..Default::default()
            })),
            "01 923a15 2213 0801 1002 190300000000000000 220104 2a0105",
        ),
        (
            application(ApplicationChange::Reschedule(
                proto::RescheduleSentRequest {
                    account: 1,
                    queue_id: "q".into(),
                    release_ms: 3,
                },
            )),
            "01 923a09 2a07 0801 120171 1803",
        ),
        (
            application(ApplicationChange::Unsent(proto::SentMessage {
                headers: vec![proto::SentTag::default()],
                api_key_id: 7,
                api_key_name: "k".into(),
                ..Default::default()
            })),
            "01 923a11 0a0f 7200 790700000000000000 8201016b",
        ),
        (
            application(ApplicationChange::Update(proto::SentUpdate {
                failure: proto::SentFailure::Removed.into(),
                ..Default::default()
            })),
            "01 923a04 1202 3007",
        ),
        (
            application(ApplicationChange::Finish(proto::FinishSentEventsRequest {
                error: "e".into(),
                ..Default::default()
            })),
            "01 923a05 2203 320165",
        ),
        (
            application(ApplicationChange::Added(proto::ChangeSuppressedRequest {
                add: vec![proto::SuppressedAddress {
                    manual: true,
                    ..Default::default()
                }],
                ..Default::default()
            })),
            "01 923a06 3204 1202 2801",
        ),
        (application(ApplicationChange::Purge(1)), "01 923a02 3801"),
    ]
}

fn application(change: ApplicationChange) -> Kind {
    Kind::Application(proto::ApplicationCommand {
        change: Some(change),
    })
}

fn from_hex(hex: &str) -> Vec<u8> {
    let digits: String = hex.split_whitespace().collect();
    HEXLOWER_PERMISSIVE.decode(digits.as_bytes()).unwrap()
}

fn to_hex(bytes: &[u8]) -> String {
    HEXLOWER.encode(bytes)
}

#[test]
fn commands_are_golden() {
    for (kind, hex) in golden() {
        assert_eq!(
            to_hex(&encode(kind.clone())),
            to_hex(&from_hex(hex)),
            "{kind:?}"
        );
        assert_eq!(decode(from_hex(hex).into()).unwrap(), kind);
    }
}

#[test]
fn every_kind_of_command_is_golden() {
    // The field number of a kind, in front of an empty command.
    let known = (1u32..4096).filter(|field| {
        let mut row = vec![VERSION];
        prost::encoding::encode_key(*field, prost::encoding::WireType::LengthDelimited, &mut row);
        row.push(0);
        decode(row.into()).is_ok()
    });
    let met = golden().into_iter().map(|(_, hex)| {
        let row = from_hex(hex);
        prost::encoding::decode_key(&mut &row[1..]).unwrap().0
    });
    assert_eq!(met.collect::<BTreeSet<_>>(), known.collect());
}

#[test]
fn marks_and_brief_commands_are_told_by_their_first_bytes() {
    for (kind, hex) in golden() {
        let is_mark = matches!(kind, Kind::Checksum(_));
        assert_eq!(super::is_mark(&from_hex(hex)), is_mark, "{kind:?}");
        let is_archived = matches!(kind, Kind::Archived(_));
        assert_eq!(super::is_archived(&from_hex(hex)), is_archived, "{kind:?}");
        let is_brief = matches!(
            kind,
            Kind::Accept(_)
                | Kind::Settle(_)
                | Kind::Deliver(_)
                | Kind::Append(_)
                | Kind::UploadChunk(_)
        );
        assert_eq!(super::is_brief(&from_hex(hex)), is_brief, "{kind:?}");
    }
}

#[test]
fn what_this_version_does_not_know_is_an_error() {
    // Field 900 of the oneof, an empty message.
    let unknown = decode(Bytes::from_static(b"\x01\xa2\x38\x00"));
    assert!(matches!(unknown, Err(CommandError::Kind)));
    let newer = decode(Bytes::from_static(b"\x02"));
    assert!(matches!(newer, Err(CommandError::Version(Some(2)))));
    assert!(matches!(
        decode(Bytes::new()),
        Err(CommandError::Version(None))
    ));
}
