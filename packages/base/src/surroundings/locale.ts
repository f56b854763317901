/**
 * Makes en-US the default locale, and UTC the default zone of formats, while `guards.isUniform` is set.
 *
 * An object of `Intl` fixes its locale and zone when it is created, usually while a module loads. So such an object gets a
 * twin with the uniform defaults, which answers in its place.
 */
import { guards } from "../guards.ts";
import { type Method, replaceMember } from "./replace-member.ts";

const LOCALE = "en-US";
const SERVICES = [
  "Collator",
  "DateTimeFormat",
  "DisplayNames",
  "DurationFormat",
  "ListFormat",
  "NumberFormat",
  "PluralRules",
  "RelativeTimeFormat",
  "Segmenter",
];
const TEMPORAL_TYPES = ["Duration", "PlainDate", "PlainDateTime", "PlainMonthDay", "PlainTime", "PlainYearMonth"];

type Service = (new (...values: unknown[]) => object) & { readonly prototype: object };
type Prototypes = Readonly<Record<string, { readonly prototype: object } | undefined>>;

/** Saves the lookup when a sort passes the same locale again and again. */
let lastSupported = LOCALE;

/** Call it before the modules of the application are loaded. It adds only a check of a flag to each call. */
export function wrapIntl(): void {
  if (guards.hasWrappedIntl === true) return;
  guards.hasWrappedIntl = true;
  for (const name of SERVICES) {
    const service = Reflect.get(Intl, name) as Service | undefined;
    if (service !== undefined) wrapService(name, service);
  }
}

/** Wraps `localeCompare`, `toLocaleString` and their kin. That keeps V8 from inlining them. */
export function wrapLocaleMethods(): void {
  const { Date: date } = globalThis;
  const { Temporal = {}, Navigator } = globalThis as { Temporal?: Prototypes; Navigator?: { prototype: object } };
  const wrap = (owner: object | undefined, key: string, toUniform: (values: unknown[]) => unknown[]): void =>
    replaceMember(owner, key, (original) => {
      return function (...values) {
        return Reflect.apply(original, this, guards.isUniform === true ? toUniform(values) : values);
      };
    });
  wrap(String.prototype, "localeCompare", ([other, ...rest]) => [other, ...withLocale(rest)]);
  for (const key of ["toLocaleLowerCase", "toLocaleUpperCase"]) wrap(String.prototype, key, withLocale);
  for (const key of ["toLocaleString", "toLocaleDateString", "toLocaleTimeString"])
    wrap(date.prototype, key, withLocaleAndZone);
  wrap(Temporal["Instant"]?.prototype, "toLocaleString", withLocaleAndZone);
  for (const type of [Number, BigInt, Temporal["ZonedDateTime"], ...TEMPORAL_TYPES.map((name) => Temporal[name])])
    wrap(type?.prototype, "toLocaleString", withLocale);
  for (const [key, value] of Object.entries({ language: LOCALE, languages: Object.freeze([LOCALE]) })) {
    replaceMember(Navigator?.prototype, key, (original) => {
      return function () {
        return guards.isUniform === true ? value : original.call(this);
      };
    });
  }
}

function wrapService(name: string, service: Service): void {
  const toUniform = name === "DateTimeFormat" ? withLocaleAndZone : withLocale;
  const recipes = new WeakMap<object, unknown[]>();
  const twins = new WeakMap<object, object>();
  const create = (values: unknown[], construct: (values: unknown[]) => object): object => {
    if (guards.isUniform === true) return construct(toUniform(values));
    const created = construct(values);
    recipes.set(created, [Array.isArray(values[0]) ? [...(values[0] as unknown[])] : values[0], copyOf(values[1])]);
    return created;
  };
  const choose = (self: object): object => {
    const recipe = guards.isUniform === true ? recipes.get(self) : undefined;
    return recipe === undefined ? self : twins.getOrInsertComputed(self, () => new service(...toUniform(recipe)));
  };
  const { prototype } = service;
  for (const [key, descriptor] of Object.entries(Object.getOwnPropertyDescriptors(prototype))) {
    if (key !== "constructor") replaceMember(prototype, key, "get" in descriptor ? wrapBound : wrapMethod);
  }
  const wrapper: Service = new Proxy(service, {
    apply: (target, self, values) => create(values, (given) => Reflect.apply(target, self, given) as object),
    construct: (target, values, kind) =>
      create(values, (given) => Reflect.construct(target, given, kind === wrapper ? target : kind) as object),
  });
  Reflect.defineProperty(prototype, "constructor", { value: wrapper });
  Reflect.defineProperty(Intl, name, { value: wrapper });

  function wrapMethod(method: Method): Method {
    return function (...values) {
      return Reflect.apply(method, choose(this as object), values);
    };
  }

  /** `format` and `compare` are getters, whose functions a module may keep. Each read must return the same one. */
  function wrapBound(getter: Method): Method {
    const wrappers = new WeakMap<Method, Method>();
    return function () {
      const own = getter.call(this) as Method;
      const find = (): Method => (guards.isUniform === true ? (getter.call(choose(this as object)) as Method) : own);
      return wrappers.get(own) ?? wrappers.getOrInsert(own, (one, other) => find()(one, other));
    };
  }
}

/** Options count even if they are inherited, and their owner may change them later. */
function copyOf(options: unknown): unknown {
  if (typeof options !== "object" || options === null) return options;
  const copy: Record<string, unknown> = {};
  for (const key in options) copy[key] = Reflect.get(options, key);
  return copy;
}

function withLocale([locales, options]: readonly unknown[]): [locales: unknown, options: unknown] {
  if (locales === undefined) return [LOCALE, options];
  // V8 has fast paths for a single locale, but not for a list.
  if (typeof locales === "string" && isSupported(locales)) return [locales, options];
  // If none is supported, the platform would fall back to the locale of the process.
  return [[...Intl.getCanonicalLocales(locales as string[]), LOCALE], options];
}

function isSupported(locale: string): boolean {
  if (locale === lastSupported) return true;
  if (Intl.DateTimeFormat.supportedLocalesOf(Intl.Collator.supportedLocalesOf(locale)).length === 0) return false;
  lastSupported = locale;
  return true;
}

function withLocaleAndZone(values: readonly unknown[]): unknown[] {
  const [locales, options = {}] = withLocale(values);
  if (options === null || (options as { readonly timeZone?: unknown }).timeZone !== undefined)
    return [locales, options];
  return [locales, Object.create(Object(options) as object, { timeZone: { value: "UTC" } })];
}
