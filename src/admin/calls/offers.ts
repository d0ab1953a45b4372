import { flag, type Option, type OptionTable, text } from '../option.ts'
import type { Verb } from '../verb.ts'
import type { ApiTerms, PresentReading } from '../verb-terms.ts'

/** A verb that the HTTP API and MCP offer. */
export interface Offer extends Omit<ApiTerms, 'without' | 'present'> {
  /** As on the command line: `topic create`, `tail`. */
  readonly words: string
  readonly verb: Verb
  /** What a caller may give: options of the verb, and `preview` and `confirm` if it changes something. */
  readonly options: OptionTable
  /** The option that makes the verb's own preview, if it has one. */
  readonly ownPreview: string | undefined
  /** The command that shows the state before this change. */
  readonly present: (PresentReading & { readonly offer: Offer }) | undefined
}

const PREVIEW = flag('only show what would happen')
const CONFIRM = text('name', 'the name that the preview returns as `confirm`')

/** Returns the commands that have `api`. A command without it is for the command line only. */
export function offersOf(verbs: readonly Verb[]): Offer[] {
  const byWords = new Map(verbs.map((verb) => [`${verb.noun} ${verb.name}`.trim(), verb]))
  const offerNamed = (words: string): Offer[] => {
    const verb = byWords.get(words)
    if (!verb?.api) return []
    const { present } = verb.api
    const [offer] = present ? offerNamed(present.words) : []
    return [{ ...offerOf(verb, words, verb.api), present: present && offer && { ...present, offer } }]
  }
  return [...byWords.keys()].flatMap(offerNamed)
}

function offerOf(verb: Verb, words: string, { without = [], ...terms }: ApiTerms): Omit<Offer, 'present'> {
  const ownPreview = ['preview', 'dryRun'].find((name) => name in verb.options && !without.includes(name))
  const given = Object.entries(verb.options).filter(
    ([name]) => !without.includes(name) && terms.fixed?.[name] === undefined,
  )
  const options = {
    ...Object.fromEntries(given.map(([name, option]) => [name, offeredOption(name, option, terms)])),
    ...(terms.changes && { preview: PREVIEW }),
    ...(verb.destroys && { confirm: CONFIRM }),
  }
  return { ...terms, words, verb, options, ownPreview }
}

function offeredOption(name: string, option: Option<unknown>, { required }: ApiTerms): Option<unknown> {
  const about = required?.[name]
  return about === undefined ? option : { ...option, about, isRequired: true }
}
