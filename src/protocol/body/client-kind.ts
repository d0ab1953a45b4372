import { ClientVersion, versionName } from '../frame/client-version.ts'
import { isLanguageName, type LanguageName } from '../frame/language.ts'
import type { FastJsonObject } from '../json/fastjson.ts'
import type { JsonFields } from '../json/json-fields.ts'

/** A client's language, version and protocol. */
export interface ClientKind {
  readonly language: LanguageName
  /** The client's release, as an ordinal of RocketMQ's MQVersion enum. */
  readonly version: number
  /** The client's protocol, such as `grpc`. A TernMQ extension, omitted for RocketMQ's remoting protocol. */
  readonly protocol?: string
  /** A TernMQ extension: the release of a client that has no ordinal, such as `5.0.8`. */
  readonly versionText?: string
  /** A TernMQ extension: `OWN_LIBRARY`, if the client has sent it in its heartbeat. */
  readonly library?: string
}

/** What the TernMQ client sends in the header field `library` of its heartbeats. */
export const OWN_LIBRARY = 'ternmq/client'

/** Returns a client's language and release for display. The TernMQ client sends fake ones that all brokers accept. */
export function shownKindOf(kind: Pick<ClientKind, 'language' | 'version' | 'versionText' | 'library'>): {
  language: LanguageName
  version: string | undefined
} {
  if (kind.library === OWN_LIBRARY) return { language: 'NODE_JS', version: OWN_LIBRARY }
  return { language: kind.language, version: releaseOf(kind) }
}

/**
 * Returns a client's language as reported to an admin tool. Older Java tools fail on a language that their enum lacks.
 * @param toolVersion version in the tool's request
 */
export function languageFor(toolVersion: number, language: LanguageName): LanguageName {
  return language === 'NODE_JS' && toolVersion < ClientVersion.V5_3_3 ? 'OTHER' : language
}

/** Returns the release of a client, such as `5.3.3`. Undefined if the client has sent none. */
function releaseOf({
  version,
  versionText,
}: Pick<ClientKind, 'version' | 'versionText'>): string | undefined {
  return versionText || (version > 0 ? releaseText(versionName(version)) : undefined)
}

/** Converts `V5_3_3` to `5.3.3`. */
export function releaseText(name: string): string {
  return name.replace(/^V(\d+)_(\d+)_(\d+)/, '$1.$2.$3').replace(/(?<=\d)_/, '-')
}

/** Returns the TernMQ-only fields of a client as JSON. RocketMQ's tools skip unknown fields. */
export function kindExtensionsJson({ library, protocol, versionText }: ClientKind): FastJsonObject {
  return { ...(protocol && { protocol }), ...(versionText && { versionText }), ...(library && { library }) }
}

/** Reads a client's kind. An unknown language becomes OTHER, so that one client cannot break the whole list. */
export function readClientKind(fields: JsonFields): ClientKind {
  const [name, protocol, versionText, library] = ['language', 'protocol', 'versionText', 'library'].map(
    (key) => fields.text(key, ''),
  )
  return {
    language: name !== undefined && isLanguageName(name) ? name : 'OTHER',
    version: fields.int32('version', 0),
    ...(protocol && { protocol }),
    ...(versionText && { versionText }),
    ...(library && { library }),
  }
}
