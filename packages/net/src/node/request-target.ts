import type { IncomingMessage } from "node:http";

const WHOLE_URL = /^(?:http|ws)s?:\/\/(?<host>[^/?#]*)\/?(?<rest>.*)$/isu;

/**
 * Rewrites a request whose target is a whole URL, as proxies send it, so that `url` begins with the path. The host of that
 * URL replaces the header `Host` (RFC 9112, 3.2.2).
 */
export function reduceTargetToPath(request: IncomingMessage): void {
  const parts = WHOLE_URL.exec(request.url ?? "")?.groups;
  if (parts === undefined) return;
  request.url = `/${parts["rest"]}`;
  request.headers.host = parts["host"];
}
