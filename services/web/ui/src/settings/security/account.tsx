import { perform } from "../../actions";
import { requestWithin } from "../../actions/request";
import { HttpError, request } from "../../shared/http";
import { ask } from "../../shared/overlays";
import { t } from "./messages";

const urlOf = (path: string[]): string => `/api/account/${path.map(encodeURIComponent).join("/")}`;

/** One try of a request to /api/account/. A repeat would use up a code, or issue a second secret. */
export async function account<T = void>(method: string, path: string[], body?: object): Promise<T> {
  try {
    return await request<T>(method, urlOf(path), body);
  } catch (error) {
    throw error instanceof HttpError && error.kind === "invalid-credentials" ? new Error(t.wrongPassword) : error;
  }
}

export function revoke(path: string[]): Promise<void> {
  return perform("changes", (attempt) =>
    requestWithin(attempt, "DELETE", urlOf(path)).catch((error) => {
      if (!(error instanceof HttpError && error.status === 404)) throw error;
    }),
  );
}

export function askRevoke(name: string, path: string[], then: () => void): void {
  ask({
    title: t.revokeQuestion(name),
    body: <p>{t.revokeEffect}</p>,
    submit: t.revoke,
    isDestructive: true,
    onSubmit: () => revoke(path).then(then),
  });
}
