/** The failures of a campaign or a soak, and the summary that sorts them by what they mean. */
import type { InvariantClass } from "../world/facts/catalogue.ts";

export interface Finding {
  /** `other` is a failure that no check has classified, such as a process that died. */
  readonly kind: InvariantClass | "other";
  /** One line on what has failed. */
  readonly what: string;
  /** The command line that repeats it. */
  readonly command: string;
}

const HEADINGS: Readonly<Record<Finding["kind"], string>> = {
  safety: "Violations of safety",
  time: "Missed bounds of time",
  other: "Other failures",
};

const ADVICE =
  'The product is at fault until a replay proves the check wrong. If you change a check, pin the run in the same commit: see "Pins" in CONTRIBUTING.md.';

/** Returns no lines if there are no findings. Otherwise it also lists the kinds that have none. */
export function describeFindings(findings: readonly Finding[]): string[] {
  if (findings.length === 0) return [];
  const sections = Object.entries(HEADINGS).flatMap(([kind, heading]) => {
    const own = findings.filter((finding) => finding.kind === kind);
    return [`${heading}: ${own.length}`, ...own.map(({ what, command }) => `  ${what}\n    ${command}`)];
  });
  return [...sections, ADVICE];
}
