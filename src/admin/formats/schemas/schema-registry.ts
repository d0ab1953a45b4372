import { errnoOf, type MqError } from '../../../base/errors.ts'
import type { SchemaSources } from './body-schemas.ts'
import { decodeError } from './budget.ts'
import { SCHEMA_CHARACTERS_MAX, SCHEMA_FILES_MAX, type Schema, type SchemaText } from './schema.ts'
import { type LoadedSchema, RETRY_MS, SchemaCache } from './schema-cache.ts'

/** The timeout for fetching a schema with all its references. */
const TIMEOUT_MS = 5000

/** Maximum registry lookups per time window. Limited because producers can put any schema id into a message. */
const LOOKUPS_MAX = 200

const RESPONSE_BYTES_MAX = 2 * SCHEMA_CHARACTERS_MAX

/** The address and credentials of a schema registry, as the operator configured them. */
export interface RegistryAccess {
  /** The registry's base URL. It ends with a slash and has no credentials. */
  readonly url: string
  readonly authorization: string | undefined
}

/** A schema as Confluent's registry API returns it. */
interface RegisteredSchema {
  readonly schema: string
  readonly schemaType?: unknown
  readonly references?: unknown
}

/** Reads schemas by their id from the API of Confluent's Schema Registry. Its errors name no address or secret. */
export class SchemaRegistry {
  readonly access: RegistryAccess
  readonly #sources: SchemaSources
  readonly #cache: SchemaCache<number>
  #rateWindow = { untilMs: 0, lookups: 0, guesses: 0 }
  /** The cached failure of an unreachable registry, so that a message list does not time out once per schema id. */
  #outage: { readonly untilMs: number; readonly error: MqError } | undefined

  constructor(access: RegistryAccess, sources: SchemaSources) {
    this.access = access
    this.#sources = sources
    // The schema for an id never changes, so entries do not expire.
    this.#cache = new SchemaCache(sources.clock, Number.POSITIVE_INFINITY)
  }

  /**
   * @param isGuess whether the id may be body bytes that only look like a header. Such ids have their own rate limit
   * @throws MqError
   */
  schemaOf(id: number, isGuess: boolean): Promise<Schema> {
    return this.#cache.get(id, () => {
      // Check the lookup rate limit synchronously, so that its error is not cached as the result for this schema id.
      this.#admit(isGuess ? 'guesses' : 'lookups')
      const stop = new AbortController()
      const timer = this.#sources.clock.after(TIMEOUT_MS, () => stop.abort())
      return this.#load(id, stop.signal).finally(() => timer.cancel())
    })
  }

  #admit(kind: 'lookups' | 'guesses'): void {
    const nowMs = this.#sources.clock.monoMs()
    if (this.#outage && nowMs < this.#outage.untilMs) throw this.#outage.error
    if (nowMs >= this.#rateWindow.untilMs)
      this.#rateWindow = { untilMs: nowMs + RETRY_MS, lookups: 0, guesses: 0 }
    if (++this.#rateWindow[kind] > LOOKUPS_MAX)
      throw decodeError(
        `more than ${LOOKUPS_MAX} schema ids were looked up. Try again in ${RETRY_MS / 1000} s`,
      )
  }

  async #load(id: number, signal: AbortSignal): Promise<LoadedSchema> {
    const what = `schema ${id}`
    const references: SchemaText[] = []
    const seen = new Set<string>()
    let characters = 0
    const visit = async (path: string, name: string): Promise<RegisteredSchema> => {
      const registered = await this.#get(path, name, signal)
      characters += registered.schema.length
      if (characters > SCHEMA_CHARACTERS_MAX) throw decodeError(`${what} is too large`)
      for (const reference of Array.isArray(registered.references) ? registered.references : []) {
        const [inner, innerName] = [pathOf(reference, what), String(reference.name)]
        if (seen.has(innerName)) continue
        if (seen.add(innerName).size > SCHEMA_FILES_MAX)
          throw decodeError(`${what} has more than ${SCHEMA_FILES_MAX} references`)
        const { schema } = await visit(inner, `reference ${innerName} of ${what}`)
        references.push({ name: innerName, text: schema })
      }
      return registered
    }
    const { schema: text, schemaType } = await visit(`schemas/ids/${id}`, what)
    return { characters, schema: await parseSchema(schemaType ?? 'AVRO', { name: what, text }, references) }
  }

  async #get(path: string, what: string, signal: AbortSignal): Promise<RegisteredSchema> {
    const { authorization, url } = this.access
    const headers = {
      accept: 'application/vnd.schemaregistry.v1+json, application/json',
      ...(authorization && { authorization }),
    }
    const { status, body } = await this.#sources
      .get(new URL(path, url), { headers, signal, bytesMax: RESPONSE_BYTES_MAX })
      .catch((cause: unknown) => {
        const reason = signal.aborted
          ? `did not respond within ${TIMEOUT_MS / 1000} s`
          : `cannot be reached (${errnoOf(cause) ?? 'no connection'})`
        throw this.#recordOutage(decodeError(`the schema registry ${reason}`, cause))
      })
    if (status === 404) throw decodeError(`the schema registry has no ${what}`)
    if (status === 401 || status === 403)
      throw decodeError(`the schema registry refuses the credentials for ${what} (status ${status})`)
    if (status >= 300 && status < 400)
      throw this.#recordOutage(
        decodeError('the schema registry redirects, which is not followed. Set its final URL'),
      )
    if (status !== 200) throw decodeError(`the schema registry responds with status ${status} for ${what}`)
    if (body.length > RESPONSE_BYTES_MAX) throw decodeError(`${what} is too large`)
    return parseRegisteredSchema(body, what)
  }

  #recordOutage(error: MqError): MqError {
    this.#outage = { error, untilMs: this.#sources.clock.monoMs() + RETRY_MS }
    return error
  }
}

/** Builds the URL path for a schema reference. The subject is validated and escaped against path traversal. */
function pathOf(reference: { subject?: unknown; version?: unknown } | null, what: string): string {
  const { subject, version } = reference ?? {}
  if (typeof subject !== 'string' || /^\.{0,2}$/.test(subject) || !Number.isInteger(version))
    throw decodeError(`${what} has a reference without a valid subject and version`)
  return `subjects/${encodeURIComponent(subject)}/versions/${version === -1 ? 'latest' : version}?deleted=true`
}

/** Parses a registry response. Errors do not quote the response, which may echo the credentials. */
function parseRegisteredSchema(body: Buffer, what: string): RegisteredSchema {
  const reason = `the response for ${what} is not that of a schema registry. Check its URL`
  try {
    const registered = JSON.parse(body.toString())
    if (typeof registered?.schema === 'string') return registered
  } catch (cause) {
    throw decodeError(reason, cause)
  }
  throw decodeError(reason)
}

async function parseSchema(
  type: unknown,
  main: SchemaText,
  references: readonly SchemaText[],
): Promise<Schema> {
  if (type === 'AVRO') return (await import('./avro-schema.ts')).avroSchema(main, references)
  if (type !== 'PROTOBUF') throw decodeError(`${main.name} is neither Avro nor Protobuf`)
  const { protobufSchema } = await import('./protobuf-schema.ts')
  return protobufSchema(main, (name) => references.find((each) => each.name === name))
}
