/** Sends requests for locks to real nodes, and checks each exchange against the OpenAPI file. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { type ClientRequest, type IncomingHttpHeaders, type IncomingMessage, request as httpRequest } from "node:http";
import { request as httpsRequest, type RequestOptions } from "node:https";
import { text } from "node:stream/consumers";
import { Ajv } from "ajv";
import { parse } from "yaml";

export type OperationName = "acquire" | "extend" | "release" | "withdraw" | "describe" | "validate";

interface DocumentedResponse {
  readonly $ref?: string;
  readonly headers?: Readonly<Record<string, unknown>>;
  readonly content: { readonly "application/json": { readonly schema: { readonly $ref: string } } };
}

interface DocumentedOperation {
  readonly operationId: OperationName;
  readonly requestBody?: Pick<DocumentedResponse, "content">;
  readonly parameters?: readonly {
    readonly name: string;
    readonly required?: boolean;
    readonly schema: { readonly $ref?: string };
  }[];
  readonly responses: Readonly<Record<string, DocumentedResponse>>;
}

export const OPENAPI = parse(
  readFileSync(new URL("../../../docs/reference/locks.openapi.yaml", import.meta.url), "utf8"),
) as {
  readonly paths: Readonly<Record<string, Readonly<Record<string, DocumentedOperation>>>>;
  readonly components: {
    readonly responses: Readonly<Record<string, DocumentedResponse>>;
    readonly schemas: Readonly<Record<string, { readonly type?: unknown }>>;
  };
};

/** The file lets later releases add fields to replies, but today's nodes must send none that it lacks. */
const closedSchemas = Object.entries(OPENAPI.components.schemas).map(([name, schema]) => [
  name,
  schema.type === "object" ? { ...schema, additionalProperties: false } : schema,
]);
const ajv = new Ajv({ keywords: ["components", "example"], formats: { int64: true } });
ajv.addSchema({ components: { schemas: Object.fromEntries(closedSchemas) } }, "api");

/** The pairs of operation and status that this process has seen, such as `acquire 200`. */
export const seenReplies: Set<string> = new Set();

export interface Reply {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  // oxlint-disable-next-line no-explicit-any -- the schema has checked it
  readonly body: any;
}

export interface SendOptions extends RequestOptions {
  /** Replaces the JSON of the fields. */
  readonly rawBody?: string | Uint8Array;
  /** Replaces the query. */
  readonly rawQuery?: string;
  /** Sends the body, but not its end. */
  readonly isUnfinished?: boolean;
}

function findOperation(name: OperationName): [method: string, DocumentedOperation] {
  return Object.entries(OPENAPI.paths[`/v1/lock/${name}`]!)[0]!;
}

/** Returns whether the file allows a request with these fields. */
export function isDocumented(name: OperationName, fields: object): boolean {
  const [, { requestBody, parameters = [] }] = findOperation(name);
  if (requestBody !== undefined)
    return ajv.validate(`api${requestBody.content["application/json"].schema.$ref}`, fields);
  const properties = Object.fromEntries(
    parameters.map((each) => [each.name, each.schema.$ref ? { $ref: `api${each.schema.$ref}` } : each.schema]),
  );
  const required = parameters.filter((each) => each.required === true).map((each) => each.name);
  return ajv.validate({ type: "object", properties, required, additionalProperties: false }, fields);
}

/** @param endpoint - of a node, as `ws://host:port` or `wss://host:port`. */
export function begin(endpoint: string, name: OperationName, fields: object, options: SendOptions = {}): ClientRequest {
  const method = findOperation(name)[0].toUpperCase();
  const isGet = method === "GET";
  const { rawQuery = isGet ? new URLSearchParams(fields as Record<string, string>).toString() : "" } = options;
  const { rawBody = isGet ? "" : JSON.stringify(fields) } = options;
  const url = `${endpoint.replace(/^ws/u, "http")}/v1/lock/${name}${rawQuery === "" ? "" : "?"}${rawQuery}`;
  const request = (url.startsWith("https") ? httpsRequest : httpRequest)(url, { method, agent: false, ...options });
  if (options.isUnfinished === true) request.write(rawBody);
  else request.setHeader("content-length", Buffer.byteLength(rawBody)).end(rawBody);
  return request;
}

export async function send(
  endpoint: string,
  name: OperationName,
  fields: object,
  options: SendOptions = {},
): Promise<Reply> {
  const request = begin(endpoint, name, fields, options);
  const [response] = (await once(request, "response")) as [IncomingMessage];
  const { statusCode: status = 0, headers } = response;
  const json = await text(response);
  request.destroy();
  const listed = findOperation(name)[1].responses[status];
  assert.ok(listed, `the file lacks the status ${status} of ${name}: ${json}`);
  const documented = listed.$ref ? OPENAPI.components.responses[listed.$ref.split("/").at(-1)!]! : listed;
  const body: unknown = JSON.parse(json);
  assert.equal(headers["content-type"], "application/json");
  assert.ok(ajv.validate(`api${documented.content["application/json"].schema.$ref}`, body), ajv.errorsText() + json);
  for (const header of Object.keys(documented.headers ?? {})) assert.ok(header.toLowerCase() in headers, header);
  assert.doesNotMatch(json, /timeoutMs is|ifAvailable|settle\(\)|this client/u, "advice for the Node client");
  if (status === 200) assert.ok(isDocumented(name, fields), `the file forbids this request: ${ajv.errorsText()}`);
  seenReplies.add(`${name} ${status}`);
  return { status, headers, body };
}

/** Returns the body of a reply that must have the status 200. */
export async function succeed(...values: Parameters<typeof send>): Promise<Reply["body"]> {
  const { status, body } = await send(...values);
  assert.equal(status, 200, body.message);
  return body;
}

/** Returns the status, code and reason of a failure, as in `409 DEADLINE lock-busy`. */
export function summarize({ status, body }: Reply): string {
  return [status, body.code, body.reason].filter(Boolean).join(" ");
}

export function bearer(token: string): SendOptions {
  return { headers: { authorization: `Bearer ${token}` } };
}
