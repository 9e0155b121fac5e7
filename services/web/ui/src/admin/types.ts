// Short names for the JSON of /api/admin. `tests/web.sh --types` generates schema.d.ts from the OpenAPI document.
import type { components } from "./schema";

export type Schemas = components["schemas"];

/** The document has one such schema for each type of item. */
export type Page<T> = Omit<Schemas["Page_Account"], "items"> & { items: T[]; unavailableShards?: number[] };

export type Account = Schemas["Account"];
export type AccountDetails = Schemas["AccountDetails"];
export type Administrator = Schemas["Administrator"];
export type Alias = Schemas["Alias"];
export type Archive = Schemas["Archive"];
export type AuditRecord = Schemas["Action"];
export type Backup = Schemas["Backup"];
export type Cluster = Schemas["Cluster"];
export type DmarcSummary = Schemas["DmarcSummary"];
export type Domain = Schemas["Domain"];
export type DomainDetails = Schemas["DomainDetails"];
export type Flow = Schemas["Flow"];
export type Queue = Schemas["Queue"];
export type QueuedMessage = Schemas["QueuedMessage"];
export type ReportSummary = Schemas["Summary"];
export type Results = Pick<ReportSummary, "passed" | "failed">;
export type Timeline = Schemas["Timeline"];
export type TlsSummary = Schemas["TlsSummary"];
export type TrackingEvent = Schemas["Event"];
export type Zone = Schemas["Zone"];
