import { isNodeOrigin } from "@quorate/net/node";
import { LIVE_PATH } from "@quorate/sdk";
import type { HttpHandler, HttpPage } from "../http/pages.ts";
import { holdPackageFile } from "../package-file.ts";
import { ADMIN, NO_PERMISSIONS } from "../security/permission.ts";
import type { LiveView } from "./live-view.ts";

/** Returns two pages: the live page, which shows the cluster in a browser, and the data for it. */
export function livePages(view: LiveView): Readonly<Record<string, HttpPage>> {
  const readPage = holdPackageFile("dist/page.html");
  return {
    "/": {
      permissions: NO_PERMISSIONS,
      reply: () => ({ status: 200, type: "text/html; charset=utf-8", body: readPage() }),
    },
    [LIVE_PATH]: {
      permissions: ADMIN,
      reply: async () => ({ status: 200, type: "application/json", body: await view.read() }),
    },
  };
}

/**
 * Returns `handler` with two additions. The live page of every node may read from this node (CORS),
 * and pages from `origins`, which may connect anyway, may read the live data. And no web site may show a page of this node in a frame, where the site could trick a visitor
 * into clicking.
 */
export function withCorsAndFrameHeaders(
  endpoints: ReadonlyMap<number, string>,
  origins: readonly string[],
  handler: HttpHandler,
): HttpHandler {
  return (request, response) => {
    response.setHeader("x-frame-options", "DENY");
    const { origin } = request.headers;
    const isListed = request.url === LIVE_PATH && origins.includes(origin ?? "");
    if (origin !== undefined && (isListed || isNodeOrigin(origin, endpoints.values()))) {
      response.setHeader("access-control-allow-origin", origin);
      response.setHeader("vary", "origin");
      if (request.method === "OPTIONS") {
        response.writeHead(204, { "access-control-allow-headers": "authorization", "access-control-max-age": "600" });
        return void response.end();
      }
    }
    handler(request, response);
  };
}
