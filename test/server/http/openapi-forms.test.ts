/** Keeps the OpenAPI file to the forms that openapi-generator, oapi-codegen, NSwag and openapi-python-client all know. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { OPENAPI } from "./lock-requests.ts";

type Schema = Readonly<Record<string, unknown>> & {
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly items?: Schema;
  readonly enum?: readonly string[];
  readonly required?: readonly string[];
};

const KEYWORDS = new Set(
  "type format nullable enum default example description minimum maximum minLength maxLength pattern items properties required additionalProperties".split(
    " ",
  ),
);
/** A generated class with one of these names would hide a class of its language. */
const TAKEN_NAMES = /^(?:Error|Exception|Object|String|List|Map|Lock|Result|Request|Response|Client|Type|Task)$/u;

const { schemas, responses } = OPENAPI.components;

function checkSchema(schema: Schema, where: string, isNamed: boolean): void {
  if ("$ref" in schema) return assert.deepEqual(Object.keys(schema), ["$ref"], `${where} has siblings of $ref`);
  for (const keyword of Object.keys(schema)) assert.ok(KEYWORDS.has(keyword), `${where} has ${keyword}`);
  assert.ok(!Array.isArray(schema["type"]), `${where} has a list of types`);
  assert.ok(isNamed || schema["type"] !== "object", `${where} needs a name`);
  for (const member of schema.enum ?? [])
    assert.match(member, /^[a-z]+$/u, `${where} has a member that is not an identifier`);
  if (schema.items !== undefined) checkSchema(schema.items, `${where}[]`, false);
  for (const [name, property] of Object.entries(schema.properties ?? {})) {
    assert.notEqual(name.toLowerCase(), where.toLowerCase(), "C# forbids a member with the name of its class");
    checkSchema(property, `${where}.${name}`, false);
    // Otherwise a C# client sends 0 or false for a field that is not set.
    const { nullable } =
      "$ref" in property ? (schemas[String(property["$ref"]).split("/").at(-1)!] as Schema) : property;
    assert.ok(schema.required?.includes(name) || nullable === true, `${where}.${name} must be nullable`);
  }
}

test("the OpenAPI file uses only forms that the usual generators accept", () => {
  assert.partialDeepStrictEqual(OPENAPI, { openapi: "3.0.3" });
  for (const [name, schema] of Object.entries(schemas)) {
    assert.doesNotMatch(name, TAKEN_NAMES);
    assert.ok(!(name in responses), `oapi-codegen would declare the type ${name} twice`);
    checkSchema(schema, name, true);
  }
  for (const { operationId, parameters = [] } of Object.values(OPENAPI.paths).flatMap((path) => Object.values(path)))
    for (const { name, schema } of parameters) checkSchema(schema, `${operationId}?${name}`, false);
});
