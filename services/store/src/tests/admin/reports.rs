//! The quota of received reports, on a real store.

use std::time::Duration;

use postino_clock::now_ms;
use postino_proto::admin::v1::ListReportsRequest;
use postino_proto::admin::v1::reports_server::Reports;
use postino_proto::store::v1::command::Kind;
use postino_proto::store::v1::report_intake_server::ReportIntake;
use postino_proto::store::v1::{
    AddDomainCommand, AddReportRequest, Report, ReportKind, ReportOutcome,
};
use postino_store_admin_mail::reports::Intake;
use postino_types::ShardId;
use tonic::Request;

#[tokio::test(flavor = "multi_thread")]
async fn a_flood_for_one_domain_displaces_no_report_of_another() {
    let directory = tempfile::tempdir().unwrap();
    let store = crate::Store::alone_with_a_shard(directory.path()).await;
    let context = store.services().admin.reports.clone();
    for domain in ["quiet.test", "flooded.test"] {
        let domain = domain.to_owned();
        let add = Kind::AddDomain(AddDomainCommand { domain });
        context
            .shards
            .propose_anywhere(ShardId::CONTROL, add)
            .await
            .unwrap();
    }
    let (intake, end_ms) = (Intake::new(context.clone()), now_ms());
    let add = async |domain: &str, id: usize, network: String| {
        let report = Report {
            kind: ReportKind::Dmarc.into(),
            domain: domain.to_owned(),
            report_id: id.to_string(),
            end_ms,
            network,
            policy: "p".repeat(200_000),
            ..Report::default()
        };
        let report = Some(report);
        let added = intake.add_report(Request::new(AddReportRequest { report }));
        added.await.unwrap().into_inner().outcome()
    };
    // One large reporter for the quiet domain, and many small ones for the other.
    for id in 0..5 {
        assert_eq!(
            add("quiet.test", id, "large".into()).await,
            ReportOutcome::Stored
        );
    }
    for id in 0..24 {
        let outcome = add("flooded.test", id, format!("network-{id}")).await;
        assert_eq!(outcome == ReportOutcome::Stored, id < 20, "{id}");
    }
    assert_eq!(
        add("quiet.test", 5, "large".into()).await,
        ReportOutcome::Stored
    );
    let mut request = ListReportsRequest {
        domain: "quiet.test".into(),
        ..ListReportsRequest::default()
    };
    let mut quiet = 0;
    loop {
        let page = context.list_reports(Request::new(request.clone()));
        let page = page.await.unwrap().into_inner();
        quiet += page.reports.len();
        if page.next.is_empty() {
            break;
        }
        request.after = page.next;
    }
    assert_eq!(quiet, 6);
    store.shutdown(Duration::from_millis(100)).await;
}
