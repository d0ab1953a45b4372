import type { Verb } from '../verb.ts'

/** The verbs that mean the same for each noun, in the order of help. */
export const STANDARD_VERBS: readonly string[] = ['list', 'show', 'create', 'delete']

/** Nouns that have no commands of their own, with the noun that declares their commands. */
export const aliasNouns: Readonly<Record<string, { readonly about: string; readonly of: string }>> = {
  user: { about: 'list, create, change and delete users; acl has their permissions', of: 'acl' },
}

/** Another name for a command. The HTTP API, MCP and the audit log know only the declared name. */
interface VerbAlias {
  /** The declared name. */
  readonly of: string
  /** An option that becomes the required argument, with the description that then applies. */
  readonly narrowed?: { readonly by: string; readonly about: string }
}

/** By noun and name. An action that is declared under its standard verb needs no entry. */
export const verbAliases: Readonly<Record<string, Readonly<Record<string, VerbAlias>>>> = {
  topic: { show: { of: 'describe' } },
  group: { show: { of: 'config' } },
  message: { list: { of: 'browse' }, show: { of: 'get' } },
  broker: { show: { of: 'status' } },
  namesrv: { show: { of: 'get' }, create: { of: 'put' } },
  transaction: { list: { of: 'pending' } },
  acl: { create: { of: 'grant' }, delete: { of: 'revoke' } },
  user: {
    list: { of: 'users' },
    show: { of: 'users', narrowed: { by: 'username', about: 'show a user on each broker' } },
    create: { of: 'create-user' },
    delete: { of: 'delete-user' },
    update: { of: 'update-user' },
  },
  mqtt: { show: { of: 'status' } },
  device: { list: { of: 'users' }, create: { of: 'set-password' }, delete: { of: 'delete-user' } },
  'cold-read': { list: { of: 'show' }, create: { of: 'limit' }, delete: { of: 'unlimit' } },
  lite: { show: { of: 'topic' } },
  controller: { show: { of: 'metadata' } },
}

/** A verb under one of its names. */
export interface NamedVerb {
  readonly name: string
  readonly verb: Verb
  /** The standard verb that does the same. */
  readonly sameAs?: string | undefined
}

/** Returns the word under which the commands of a typed word are declared. */
export function declaredWord(word: string | undefined): string | undefined {
  return aliasNouns[word ?? '']?.of ?? word
}

/** Returns the commands of a noun under all their names, the standard verbs first. */
export function namedVerbsOf(noun: string, verbs: readonly Verb[]): NamedVerb[] {
  const declared = verbs.filter((verb) => verb.noun === declaredWord(noun))
  const aliases = Object.entries(verbAliases[noun] ?? {}).flatMap(([name, alias]) =>
    declared.filter((verb) => verb.name === alias.of).map((verb) => ({ name, verb: narrow(verb, alias) })),
  )
  const own = declared
    .filter((verb) => verb.noun === noun)
    .map((verb) => ({ name: verb.name, verb, sameAs: aliases.find((each) => each.verb === verb)?.name }))
  const rankOf = ({ name }: NamedVerb): number => [...STANDARD_VERBS, name].indexOf(name)
  return [...aliases, ...own].sort((one, other) => rankOf(one) - rankOf(other))
}

function narrow(verb: Verb, { narrowed }: VerbAlias): Verb {
  const option = narrowed && verb.options[narrowed.by]
  if (!option) return verb
  const { about, by } = narrowed
  return {
    ...verb,
    about,
    positional: [by],
    options: { ...verb.options, [by]: { ...option, isRequired: true } },
  }
}
