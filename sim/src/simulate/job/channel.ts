/** The job's end of its socket to `quorate simulate`. */
import { readSync, writeSync } from "node:fs";
import { realProcess } from "../platform/real-process.ts";
import { JOB_FD, type JobRequest, type JobRequests } from "./protocol.ts";

const NEWLINE = 0x0a;
const CHUNK_BYTES = 4_096;

/** Sends a request, and waits for its reply. Ends the process if the command has gone. */
export function ask<Name extends keyof JobRequests>(
  name: Name,
  ...values: Parameters<JobRequests[Name]>
): ReturnType<JobRequests[Name]> {
  const request = Buffer.from(`${JSON.stringify({ name, values } satisfies JobRequest)}\n`);
  const chunks: Buffer[] = [];
  try {
    for (let sent = 0; sent < request.length;) sent += writeSync(JOB_FD, request, sent);
    while (chunks.at(-1)?.at(-1) !== NEWLINE) {
      const chunk = Buffer.alloc(CHUNK_BYTES);
      const length = readSync(JOB_FD, chunk);
      if (length === 0) realProcess.exit(1);
      chunks.push(chunk.subarray(0, length));
    }
  } catch (error) {
    if (["EPIPE", "ECONNRESET", "EOF"].includes((error as NodeJS.ErrnoException).code!)) realProcess.exit(1);
    throw error;
  }
  return JSON.parse(Buffer.concat(chunks).toString()) as ReturnType<JobRequests[Name]>;
}
