/** How a refusal reaches the client of a transaction over groups. Replicas store the text, so it must never change. */
import { type RefusalCode, type Refused, refused } from "../../machine/command.ts";
import { parseRoutingKey } from "../routing.ts";

export function toReason({ code, subject, size, limit }: Refused): string {
  return `${code}${limit === 0 ? "" : ` (${size}, limit ${limit})`}: ${parseRoutingKey(subject)?.key ?? subject}`;
}

export function parseReason(reason: string): Refused | null {
  const [, code, size = 0, limit = 0, subject] = /^([A-Z_]+)(?: \((\d+), limit (\d+)\))?: (.*)$/s.exec(reason) ?? [];
  return code === undefined ? null : refused(code as RefusalCode, subject!, Number(size), Number(limit));
}
