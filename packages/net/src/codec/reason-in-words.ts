/** The error frames of 0.8.0 have no reason, so it is read from their words. */
import { type Reason, readStoredReason, REASONS, REFUSAL_MARK } from "@quorate/base";

/** The reasons that a node can send, with the phrases that it uses besides those in `REASONS`. */
const OTHER_PHRASES: Partial<Record<Reason, readonly string[]>> = {
  "key-reserved": [],
  "deploy-behind": [],
  "date-unknown": [],
  "no-application": [],
  "needs-admin": [],
  "needs-pause": [],
  "code-does-not-load": [],
  "not-understood": ["not an empty text", "not all nodes"],
  "leader-busy": ["does not lead, or is not open yet", "lacks too many entries to take over soon"],
  "not-a-member": [],
};

export function readReasonInWords(code: string, text: string): Reason | null {
  if (code === "REFUSED") return readStoredReason(code, text.slice(text.indexOf(REFUSAL_MARK) + REFUSAL_MARK.length));
  const fits = (reason: Reason): boolean =>
    REASONS[reason].code === code &&
    [REASONS[reason].words, ...OTHER_PHRASES[reason]!].some((phrase) => text.includes(phrase));
  return (Object.keys(OTHER_PHRASES) as Reason[]).find(fits) ?? null;
}
