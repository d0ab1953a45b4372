import { flag, type Option, type OptionTable, text } from '../option.ts'
import type { Verb } from '../verb.ts'
import type { ApiSpec, PresentStateQuery } from '../verb-specs.ts'

/** An admin command that is available through the HTTP API and MCP. */
export interface ApiVerb extends Omit<ApiSpec, 'without' | 'present'> {
  /** The command name as typed on the command line, such as `topic create` or `tail`. */
  readonly words: string
  readonly verb: Verb
  /** The accepted options: the command's own, plus `preview` and `confirm` if it changes something. */
  readonly options: OptionTable
  /** The name of the command's own dry-run option, if it has one. */
  readonly ownPreview: string | undefined
  /** The read-only command whose output a preview shows as the state before the change. */
  readonly present: (PresentStateQuery & { readonly offer: ApiVerb }) | undefined
}

const PREVIEW_OPTION = flag('only show what would happen')
const CONFIRM_OPTION = text('name', 'the name that the preview returns as `confirm`')

/** Returns the commands that declare `api`. The others are for the command line only. */
export function apiVerbsOf(verbs: readonly Verb[]): ApiVerb[] {
  const byWords = new Map(verbs.map((verb) => [`${verb.noun} ${verb.name}`.trim(), verb]))
  const offerNamed = (words: string): ApiVerb[] => {
    const verb = byWords.get(words)
    if (!verb?.api) return []
    const { present } = verb.api
    const [offer] = present ? offerNamed(present.words) : []
    return [{ ...apiVerbOf(verb, words, verb.api), present: present && offer && { ...present, offer } }]
  }
  return [...byWords.keys()].flatMap(offerNamed)
}

function apiVerbOf(verb: Verb, words: string, { without = [], ...terms }: ApiSpec): Omit<ApiVerb, 'present'> {
  const ownPreview = ['preview', 'dryRun'].find((name) => name in verb.options && !without.includes(name))
  const given = Object.entries(verb.options).filter(
    ([name]) => !without.includes(name) && terms.fixed?.[name] === undefined,
  )
  const options = {
    ...Object.fromEntries(given.map(([name, option]) => [name, apiOptionOf(name, option, terms)])),
    ...(terms.changes && { preview: PREVIEW_OPTION }),
    ...(verb.destroys && { confirm: CONFIRM_OPTION }),
  }
  return { ...terms, words, verb, options, ownPreview }
}

function apiOptionOf(name: string, option: Option<unknown>, { required }: ApiSpec): Option<unknown> {
  const about = required?.[name]
  return about === undefined ? option : { ...option, about, isRequired: true }
}
