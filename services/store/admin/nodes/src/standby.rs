//! `Standby`: this node's part in a promotion.

use postino_proto::admin::v1::standby_server::Standby;
use postino_proto::admin::v1::{
    FinaliseStandbyRequest, FinalisedStandby, FreezeStandbyRequest, FrozenStandby,
    PlanPromotionRequest, PromotionPlan, StartPromotedRequest, StartRestoredResponse,
};
use postino_store_admin_base::audit::Caller;
use postino_store_cluster::shards::internal;
use tonic::{Request, Response, Status};

use super::restores::RestoreAdmin;

#[tonic::async_trait]
impl Standby for RestoreAdmin {
    async fn freeze(
        &self,
        request: Request<FreezeStandbyRequest>,
    ) -> Result<Response<FrozenStandby>, Status> {
        let thaw = request.into_inner().thaw;
        let mut frozen = self.cluster.freeze_standby(thaw).await?;
        let node = self.clone();
        let target = postino_task::blocking(move || node.describe()).await;
        frozen.target = Some(target.map_err(internal)??);
        Ok(Response::new(frozen))
    }

    async fn plan(
        &self,
        request: Request<PlanPromotionRequest>,
    ) -> Result<Response<PromotionPlan>, Status> {
        let act = Caller::of(&request).into_act();
        let plan = self.cluster.plan_promotion(request.into_inner(), act);
        plan.await.map(Response::new)
    }

    async fn finalise(
        &self,
        request: Request<FinaliseStandbyRequest>,
    ) -> Result<Response<FinalisedStandby>, Status> {
        let plan = request.into_inner().plan;
        let plan = plan.ok_or_else(|| Status::invalid_argument("the plan is missing"))?;
        self.cluster.finalise_standby(plan).await.map(Response::new)
    }

    async fn start(
        &self,
        request: Request<StartPromotedRequest>,
    ) -> Result<Response<StartRestoredResponse>, Status> {
        let has_packs = self.cluster.start_promoted(request.into_inner()).await?;
        Ok(Response::new(StartRestoredResponse { has_packs }))
    }
}
