import { QuorateError } from "@quorate/base";

/** Marks a refusal whose cause may end by itself, such as a silent node. Nothing may have changed before it. */
export function passingRefusal({ code, message, detail }: QuorateError): QuorateError {
  return new QuorateError(code, message, { outcome: "not-applied", detail: { ...detail, mayPass: 1 } });
}

export function isPassingRefusal({ detail }: QuorateError): boolean {
  return detail["mayPass"] === 1;
}
