import { QuorateError } from "@quorate/base";

/** Explains a refusal by a group that still runs the versions with which an earlier release has stored it. */
export function notActiveError(what: string, cause: QuorateError): QuorateError {
  const message = `${what} needs a version that is not in force yet. To see what the upgrade waits for, run: quorate upgrade status`;
  return new QuorateError("NOT_ACTIVE", message, {
    outcome: "not-applied",
    detail: cause.detail,
    request: cause.request,
    cause,
  });
}
