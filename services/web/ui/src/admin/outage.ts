import { HttpError } from "../shared/http";
import { messages } from "../shared/i18n";

export const own = messages("outage", {
  stores:
    "Stores are unreachable, or have no quorum. Run “postino cluster status” on a store: it names those that do not answer.",
});

/** Throws the error again; Postino's own 503 with the operator's next step. A proxy's 503 has no problem type. */
export function explainOutage(error: unknown): never {
  const isOutage = error instanceof HttpError && error.status === 503 && error.kind === "blank";
  throw isOutage ? new Error(own.stores) : error;
}
