import { QuorateError } from "@quorate/base";
import { catalogMachine } from "@quorate/catalog";
import { createAskNode } from "@quorate/cluster";
import { describeRisk, readStandbyStatus, STANDBY_RISKS } from "@quorate/placement";
import type { Quorate } from "@quorate/sdk";
import type { NodeAnswer } from "./quorum.ts";

/** Returns a line for each reason why the standby protects less than its settings promise. */
export async function describeStandbyRisks(
  quorate: Quorate,
  answers: readonly NodeAnswer[],
  timeoutMs: number,
): Promise<readonly string[]> {
  const found = answers.flatMap(({ standbyRisks = "" }) => String(standbyRisks).split(" "));
  const failures: string[] = [];
  // Nodes before 0.7.0 do not report their risks.
  if (answers.some(({ timeline, standbyRisks }) => timeline !== undefined && standbyRisks === undefined)) {
    try {
      const catalog = await quorate.machine(catalogMachine).read(null, { timeoutMs, level: "stale" });
      const status = await readStandbyStatus(catalog, createAskNode(quorate.client, timeoutMs));
      found.push(...(status?.risks ?? []));
    } catch (error) {
      if (!(error instanceof QuorateError)) throw error;
      failures.push(`could not check the standby: ${error.message}`);
    }
  }
  const risks = STANDBY_RISKS.filter((risk) => found.includes(risk));
  return [...risks.map((risk) => `${describeRisk(risk)} See: quorate site status`), ...failures];
}
