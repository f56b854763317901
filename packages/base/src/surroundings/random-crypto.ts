/** Tells the calls of node:crypto that draw random numbers from those that always give the same bytes. */

interface NodeCrypto {
  readonly constants: { readonly RSA_PKCS1_PSS_PADDING: number; readonly RSA_NO_PADDING: number };
  readonly KeyObject: (new () => Key) & { from(key: unknown): Key };
  createPrivateKey(key: unknown): Key;
}

interface Key {
  readonly asymmetricKeyType?: string;
}

interface KeyOptions {
  readonly key?: unknown;
  readonly padding?: number;
  readonly saltLength?: number;
}

function loadCrypto(): NodeCrypto {
  const { process } = globalThis as unknown as { readonly process: { getBuiltinModule(name: string): NodeCrypto } };
  return process.getBuiltinModule("node:crypto");
}

/** Only EdDSA and RSA without a salt are deterministic. */
export function isRandomSignature(given: KeyOptions | undefined): boolean {
  const type = findKeyType(given);
  if (type === "rsa" && given?.padding !== loadCrypto().constants.RSA_PKCS1_PSS_PADDING) return false;
  if (type === "rsa" || type === "rsa-pss") return given?.saltLength !== 0;
  return type !== undefined && type !== "ed25519" && type !== "ed448";
}

function findKeyType(given: KeyOptions | undefined): string | undefined {
  const crypto = loadCrypto();
  const key = given?.key ?? given;
  if (key instanceof crypto.KeyObject) return key.asymmetricKeyType;
  try {
    const isWebKey = Object.prototype.toString.call(key) === "[object CryptoKey]";
    return (isWebKey ? crypto.KeyObject.from(key) : crypto.createPrivateKey(given)).asymmetricKeyType;
  } catch {
    // The signature then fails with Node's own error.
    return undefined;
  }
}

export function isRandomEncryption(given: KeyOptions | undefined): boolean {
  return given?.padding !== loadCrypto().constants.RSA_NO_PADDING;
}

/** With a private key, `generateKeys` of Diffie-Hellman only derives the public one. */
export function lacksPrivateKey(exchange: { getPrivateKey(): unknown }): boolean {
  try {
    exchange.getPrivateKey();
    return false;
  } catch {
    // Node has no other way to ask.
    return true;
  }
}
