import { fork } from "node:child_process";
import { type CampaignOptions, type CampaignResult, type Share } from "./campaign.ts";
import type { Finding } from "./findings.ts";
import { mergeResults } from "./merge.ts";
import { type RunReport, Steering } from "./steering.ts";

/** A message from a process that runs a part of the campaign to the process that started it. */
type ShareMessage =
  | { readonly progress: Parameters<CampaignOptions["progress"]> }
  | { readonly result: CampaignResult }
  | { readonly finding: Finding }
  | { readonly report: RunReport };

/** What such a process learns about the others. */
type ParentMessage = { readonly report: RunReport } | { readonly endedShare: number };

/**
 * Runs a campaign in `jobs` parallel processes, each with its share of the seeds. Each process
 * prints its failures as soon as it finds them.
 *
 * @param commandLine - the command line of the campaign. `--share` is added to it for each process.
 * @throws Error if a process ends without a result; the other processes are killed then.
 */
export async function runShares(
  commandLine: readonly string[],
  jobs: number,
  options: CampaignOptions,
  onFinding: (finding: Finding) => void,
): Promise<CampaignResult> {
  const latestProgress: Parameters<CampaignOptions["progress"]>[] = [];
  const children = Array.from({ length: jobs }, (_, index) =>
    fork(process.argv[1]!, [...commandLine, "--share", `${index + 1}/${jobs}`]),
  );
  const shares = children.map(
    (child, index) =>
      new Promise<CampaignResult>((resolve, reject) => {
        let result: CampaignResult | null = null;
        const tellOthers = (message: ParentMessage): void => {
          // A process that has just ended needs no news, and its exit is handled below.
          for (const other of children) if (other !== child && other.connected) other.send(message, () => undefined);
        };
        child.on("message", (message: ShareMessage) => {
          if ("report" in message) return tellOthers(message);
          if ("finding" in message) return onFinding(message.finding);
          if ("result" in message) {
            tellOthers({ endedShare: index });
            result = message.result;
            return child.disconnect();
          }
          latestProgress[index] = message.progress;
          const sum = (at: 0 | 1 | 2): number => latestProgress.reduce((all, each) => all + (each?.[at] ?? 0), 0);
          options.progress(sum(0), sum(1), sum(2));
        });
        child.on("error", reject);
        child.on("exit", (code, signal) => {
          if (result !== null) resolve(result);
          else reject(new Error(`share ${index + 1} of ${jobs} ended with ${signal ?? `code ${code}`} and no result`));
        });
      }),
  );
  try {
    return mergeResults(await Promise.all(shares), options);
  } finally {
    for (const child of children) child.kill();
  }
}

/** Sends a message to the process that started this one. */
export function sendToParent(message: ShareMessage): void {
  process.send!(message);
}

/** Returns a steering that knows the runs of all shares, so that the number of jobs does not change any run. */
export function createSharedSteering(share: Share): Steering {
  const steering = new Steering(share, (report) => sendToParent({ report }));
  process.on("message", (message: ParentMessage) =>
    "report" in message ? steering.receive(message.report) : steering.shareEnded(message.endedShare),
  );
  return steering;
}

/** Ends this process as soon as the one that started it is gone. */
export function endWithParent(): void {
  process.on("disconnect", () => process.exit());
}
