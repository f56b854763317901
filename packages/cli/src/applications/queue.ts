import type { Command } from "commander";

import { QuorateError } from "@quorate/base";
import { deleteJob, jobQueue, listJobs, listQueues, type QueueCounts, retryJob } from "@quorate/sdk";
import { type CommonOptions, timeoutOf, wholeNumber, withCluster } from "../shared/options.ts";
import { print, printJson, printMessage, printRow, printTable } from "../shared/output.ts";

const parseId = wholeNumber(1, Number.MAX_SAFE_INTEGER);

/** Adds the commands of `quorate queue`. */
export function addQueue(program: Command, withCommon: (command: Command) => Command): void {
  const group = program.command("queue");
  const add = (usage: string, description: string): Command =>
    withCommon(group.command(usage).description(description));
  const addId = (text: string, ids: readonly number[] = []): readonly number[] => [...ids, parseId(text)];
  add("list", "show the queues, and how many of their jobs wait or have failed").action(list);
  add("jobs <queue>", "print the jobs that are not done, oldest first")
    .option("--failed", "print those that have failed too often, with their errors", false)
    .option("--limit <count>", "print at most this many jobs", parseId)
    .action(jobs);
  add("retry <queue>", "put failed jobs back into their queue")
    .argument("[jobs...]", "their numbers; by default, all", addId)
    .action(retry);
  add("delete <queue>", "delete failed jobs, or waiting ones that no worker runs")
    .argument("<jobs...>", "their numbers", addId)
    .action(remove);
}

async function list(options: CommonOptions): Promise<void> {
  const queues: QueueCounts[] = [];
  await withCluster(options, async ({ kv }) => {
    for await (const queue of listQueues(kv, timeoutOf(options))) queues.push(queue);
  });
  if (options.json) return printJson(queues);
  if (queues.length === 0) return print("no job has been added to any queue");
  printTable(
    ["queue", "waiting", "failed", "added"],
    queues.map(({ name, waiting, failed, added }) => [name, waiting, failed, added]),
  );
}

function jobs(
  queue: string,
  options: CommonOptions & { readonly failed: boolean; readonly limit?: number },
): Promise<void> {
  return withCluster(options, async ({ kv }) => {
    let count = 0;
    for await (const job of listJobs(kv, checkName(queue), options.failed, timeoutOf(options))) {
      if (options.json) printJson(job);
      else printRow(String(job.id), job.state, job.data, ...(options.failed ? [job.error.replaceAll("\n", " ")] : []));
      if (++count === options.limit) return;
    }
    if (count === 0) printMessage(`queue ${queue} has no ${options.failed ? "failed" : "waiting"} jobs`);
  });
}

function retry(queue: string, ids: readonly number[] = [], options: CommonOptions): Promise<void> {
  return withCluster(options, async (quorate) => {
    let retried = ids.length === 0 ? await jobQueue(quorate, queue).retryFailed(timeoutOf(options)) : 0;
    for (const id of ids) {
      if (await retryJob(quorate.kv, checkName(queue), id, timeoutOf(options))) retried += 1;
      else fail(`queue ${queue} has no failed job ${id}`);
    }
    print(options.json ? JSON.stringify({ retried }) : `${retried} put back into the queue`);
  });
}

function remove(queue: string, ids: readonly number[], options: CommonOptions): Promise<void> {
  return withCluster(options, async ({ kv }) => {
    let deleted = 0;
    for (const id of ids) {
      const result = await deleteJob(kv, checkName(queue), id, timeoutOf(options));
      if (result === "done") deleted += 1;
      else fail(result === "running" ? `a worker runs job ${id}, so it was kept` : `queue ${queue} has no job ${id}`);
    }
    print(options.json ? JSON.stringify({ deleted }) : `${deleted} deleted`);
  });
}

function fail(why: string): void {
  printMessage(why);
  process.exitCode = 1;
}

function checkName(queue: string): string {
  if (/^[^/]+$/u.test(queue)) return queue;
  throw new QuorateError("BAD_OPTION", "the name of a queue is not empty, and has no slash", {
    outcome: "not-applied",
  });
}
