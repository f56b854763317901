/** Runs HAProxy with the files of docs/operating/load-balancer.md. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { freePorts } from "quorate";
import { finished } from "../quorate/command.ts";

export const PAGE: string = readFileSync(new URL("../../docs/operating/load-balancer.md", import.meta.url), "utf8");

export function fileOfMode(mode: "tcp" | "http"): string {
  const files = Array.from(PAGE.matchAll(/```haproxy\n(.*?)```/gsu), (match) => match[1]!);
  return files.find((file) => file.includes(`mode ${mode}\n`))!;
}

/**
 * Starts HAProxy in `folder`. Only the addresses of the nodes and its own port differ from `file`.
 *
 * @param nodes - `host:port` of the three nodes.
 */
export async function startHaproxy(file: string, folder: string, nodes: readonly string[]) {
  const [port] = await freePorts(1);
  const endpoint = `${/bind (\S+):7400/u.exec(file)![1]}:${port}`;
  const configuration = file
    .replace(":7400", `:${port}`)
    .replaceAll(/127\.0\.0\.(\d):7401/gu, (_, node) => nodes[node - 1]!);
  const path = join(folder, `haproxy-${port}.cfg`);
  writeFileSync(path, configuration);
  const child = spawn("haproxy", ["-db", "-n", "500", "-f", path], { cwd: folder });
  const ended = finished(child);
  return {
    endpoint,
    async [Symbol.asyncDispose]() {
      child.kill("SIGKILL");
      const { code, stderr } = await ended;
      assert.equal(code, null, `HAProxy has ended by itself: ${stderr}`);
    },
  };
}
