/** The nodes of `quorate up` share one file system, so each gets an equal part of it as its disk budget. */
import { existsSync, readdirSync, statSync } from "node:fs";
import { dirname, join, resolve } from "node:path";

import { replaceFile } from "@quorate/io";
import { FreeSpace } from "@quorate/log/node";
import { BUDGET_SEGMENTS_MIN, NODE_LIMITS } from "@quorate/server";
import type { UpLayout } from "./up-layout.ts";

/** This file marks a folder whose nodes have always had budgets. Without it, a node may already hold more than its share. */
const MARK = "up-budgets";

interface BudgetPlan {
  /** For `quorate serve`. */
  readonly args: readonly string[];
  /** Marks a new folder, so that later starts share the disk too. Call it once the nodes serve. */
  remember(): Promise<void>;
}

export async function planBudget(
  data: string,
  { nodes }: UpLayout,
  givenBytes: number | undefined,
): Promise<BudgetPlan> {
  const folders = nodes.map(({ id }) => join(data, String(id))).filter((folder) => existsSync(folder));
  const isNew = folders.length === 0;
  const isShared = nodes.length > 1 && (isNew || existsSync(join(data, MARK)));
  const bytes = givenBytes ?? (isShared ? await measureShare(data, folders, nodes.length) : Infinity);
  return {
    args: bytes === Infinity ? [] : ["--disk-budget", String(bytes)],
    remember: async () => {
      if (isNew && givenBytes === undefined)
        await replaceFile(join(data, MARK), "Each node gets an equal share of the disk.\n");
    },
  };
}

/** Counts the nodes' own files as well, so that a restart does not lower the share. */
async function measureShare(data: string, folders: readonly string[], count: number): Promise<number> {
  const paths = folders.flatMap((folder) =>
    readdirSync(folder, { recursive: true, encoding: "utf8" }).map((name) => join(folder, name)),
  );
  const ownBytes = paths.reduce((sum, path) => sum + (statSync(path, { throwIfNoEntry: false })?.size ?? 0), 0);
  const share = Math.floor(((await measureFree(resolve(data))) + ownBytes) / count);
  return Math.max(share, BUDGET_SEGMENTS_MIN * NODE_LIMITS.segmentBytes);
}

function measureFree(folder: string): Promise<number> {
  if (!existsSync(folder) && dirname(folder) !== folder) return measureFree(dirname(folder));
  return new Promise((done) => new FreeSpace().measure(folder, done));
}
