/** etcd's JSON gateway, `/version` and its probes, over either version of HTTP. */
import { type IncomingHttpHeaders, type OutgoingHttpHeaders, STATUS_CODES } from "node:http";
import type { Readable, Writable } from "node:stream";
import { ETCD_VERSION, READ_SERVICE } from "../calls/cluster.ts";
import { type EtcdError, ownError } from "../errors.ts";
import { ENUMS, type Sent } from "../messages.ts";
import { hasManyResponses, type MethodName, METHODS, unimplemented } from "../methods.ts";
import { ObjectSplitter, parseMessage, toJson } from "./json.ts";
import type { Connection } from "./connection.ts";
import { ServedCall, type Splitter } from "./served-call.ts";

/** By the status of gRPC. All others are 500. */
const HTTP_STATUSES: Readonly<Record<number, number>> = {
  3: 400,
  5: 404,
  7: 403,
  8: 429,
  9: 412,
  11: 400,
  12: 501,
  14: 503,
  16: 401,
};
const BY_PATH = new Map<string | null, MethodName>(
  (Object.keys(METHODS) as MethodName[]).map((method) => [METHODS[method][1], method]),
);
const EMPTY_BODY = Buffer.from("{}");
const HEALTHY = { health: "true", reason: "" };
const READ_CHECK = Buffer.from(JSON.stringify({ service: READ_SERVICE }));
/** As in etcd, each check of a probe also has a path of its own. */
const LIVENESS_PATH = /^\/livez(?:\/serializable_read)?$/;
const READINESS_PATH = /^\/readyz(?:\/(?:data_corruption|serializable_read|linearizable_read|non_learner))?$/;

export interface HttpCall {
  readonly verb: string;
  readonly url: string;
  readonly headers: IncomingHttpHeaders;
  readonly input: Readable;
  readonly output: Writable;
  respond(status: number, headers: OutgoingHttpHeaders): void;
}

/**
 * A browser sends `Origin` with every POST, and this port serves no page of its own. So that header also stops DNS
 * rebinding, and other clients may use any name for the node.
 */
export function serveJson(connection: Connection, origins: readonly string[], http: HttpCall): void {
  const { origin } = http.headers;
  const isAllowed = origin === undefined || origins.includes(origin);
  const cors = { "access-control-allow-origin": origin, "access-control-allow-headers": "authorization, content-type" };
  const headers = {
    "content-type": "application/json",
    "x-content-type-options": "nosniff",
    ...(isAllowed && origin !== undefined && cors),
  };
  const respond = (status: number): void => http.respond(status, headers);
  const reply = (status: number, body: object): void => {
    respond(status);
    http.input.resume();
    http.output.end(JSON.stringify(body));
  };
  const refuse = (error: EtcdError): void => reply(httpStatusOf(error), describe(error));
  const [path = "", query] = http.url.split("?");
  const respondInText = (status: number): void => http.respond(status, { ...headers, "content-type": "text/plain" });
  const name = /^\/v3(?:alpha|beta)?\/(?:kv\/(?=lease))?(.+)$/.exec(path)?.[1];
  const method = BY_PATH.get(name ?? "");
  if (!isAllowed) refuse(ownError("permissionDenied", "pages of this origin may not connect. Add it to --origins"));
  else if (http.verb === "OPTIONS") reply(200, {});
  else if (path === "/version")
    reply(200, { etcdserver: ETCD_VERSION, etcdcluster: ETCD_VERSION.replace(/\d+$/, "0") });
  // A restart helps no node that answers at all, and would slow one that is still reading its log.
  else if (LIVENESS_PATH.test(path)) {
    respondInText(200);
    http.input.resume();
    http.output.end("ok\n");
  } else if (READINESS_PATH.test(path))
    new ReadinessCall(connection, "Check", http.output, respondInText).serve({}, http.input, READ_CHECK);
  else if (path === "/health") {
    const parameters = new URLSearchParams(query);
    const check = parameters.getAll("exclude").includes("NOSPACE") ? READ_CHECK : EMPTY_BODY;
    if (parameters.get("serializable") === "true") reply(200, HEALTHY);
    else new HealthCall(connection, "Check", http.output, respond).serve({}, http.input, check);
  } else if (name === undefined)
    refuse(
      ownError(
        "notFound",
        "this port serves /v3/, /livez, /readyz, /health and /version. The node's main port has /metrics",
      ),
    );
  else if (method === undefined) refuse(unimplemented(path));
  else if (http.verb !== "POST") reply(405, describe(ownError("unimplemented", `${path} takes POST`)));
  else new JsonCall(connection, method, http.output, respond).serve(http.headers, http.input, EMPTY_BODY);
}

class JsonCall extends ServedCall {
  protected status = 200;
  readonly #output: Writable;
  /** Null once the headers are sent. */
  #respond: ((status: number) => void) | null;

  constructor(connection: Connection, method: MethodName, output: Writable, respond: (status: number) => void) {
    super(connection, method, output);
    this.#output = output;
    this.#respond = respond;
  }

  /** Base64 takes a third more. */
  protected createSplitter(bytesMax: number): Splitter {
    return new ObjectSplitter((bytesMax * 4) / 3);
  }

  protected decode(bytes: Buffer): object {
    return parseMessage(METHODS[this.method][2], bytes);
  }

  protected encode(response: object): Buffer {
    const json = toJson(METHODS[this.method][3], response);
    return toLine(hasManyResponses(this.method) ? { result: json } : json);
  }

  protected accept(): void {
    this.#respond?.(this.status);
    this.#respond = null;
  }

  protected conclude(error: EtcdError | null): void {
    if (error !== null) this.status = httpStatusOf(error);
    this.accept();
    this.#output.end(error === null ? undefined : toLine(this.describe(error)));
  }

  protected describe(error: EtcdError): object {
    if (!hasManyResponses(this.method)) return describe(error);
    const { status: grpc_code, message } = error;
    return { error: { grpc_code, http_code: this.status, message, http_status: STATUS_CODES[this.status] } };
  }
}

class HealthCall extends JsonCall {
  protected override encode({ status }: Sent<"HealthResponse">): Buffer {
    if (ENUMS.Health[status!] !== "SERVING")
      throw ownError("unavailable", "no leader, or no space. See: quorate status");
    return toLine(HEALTHY);
  }

  protected override describe({ message }: EtcdError): object {
    return { health: "false", reason: message };
  }
}

class ReadinessCall extends HealthCall {
  protected override encode(response: Sent<"HealthResponse">): Buffer {
    super.encode(response);
    return Buffer.from("ok\n");
  }
}

function describe({ status, message }: EtcdError): object {
  return { error: message, code: status, message };
}

function httpStatusOf({ status }: EtcdError): number {
  return HTTP_STATUSES[status] ?? 500;
}

function toLine(json: object): Buffer {
  return Buffer.from(`${JSON.stringify(json)}\n`);
}
