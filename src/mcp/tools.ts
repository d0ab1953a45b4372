import type { Offer } from '../admin/calls/offers.ts'
import { integer, type OptionTable, text } from '../admin/option.ts'
import type { ToolTerms } from '../admin/verb-terms.ts'

/** A verb as a tool. */
export interface Tool extends ToolTerms {
  /** Such as `dlq_redrive`. */
  readonly name: string
  readonly offer: Offer
  /** Options that the tool handles itself, and does not pass to the verb. */
  readonly ownOptions: OptionTable
  /** All that a caller may give. */
  readonly options: OptionTable
}

const ROWS = { min: 1, max: 200 }
const POSITION = { min: 0, max: 1_000_000_000 }

export const pageOptions = {
  max: integer(25, ROWS, 'maximum number of rows'),
  skip: integer(0, POSITION, 'rows to leave out at the start, for the next page'),
}

export const searchOptions = {
  contains: text('text', 'only rows that contain this text, such as part of a name'),
}

export const bodyOptions = {
  bodyFrom: integer(0, POSITION, 'first character of the body, for the next part'),
}

export const changeOptions = {
  previewToken: text(
    'token',
    'leave out to get the preview. With the token of the preview, the change is made',
  ),
}

/** The token takes their place. */
const PREVIEW_OPTIONS = ['preview', 'dryRun', 'confirm']

/** The tools of a server, those that only read first. */
export function toolsOf(
  offers: readonly Offer[],
  { allowsChanges }: { readonly allowsChanges: boolean },
): Tool[] {
  const rank = ({ isFirst, offer }: Tool): number => (isFirst ? 0 : 1 + Number(offer.changes))
  return offers
    .flatMap((offer) =>
      offer.verb.mcp && (allowsChanges || !offer.changes) ? toolOf(offer, offer.verb.mcp) : [],
    )
    .sort((one, other) => rank(one) - rank(other))
}

function toolOf(offer: Offer, terms: ToolTerms): Tool {
  const ownOptions = ownOptionsOf(offer, terms)
  const passed = Object.entries(offer.options)
    .filter(([name]) => !PREVIEW_OPTIONS.includes(name))
    // without it, the call would not be a change
    .map(([name, option]) => [name, name === offer.changesWith ? { ...option, isRequired: true } : option])
  const options = { ...Object.fromEntries(passed), ...ownOptions }
  return { ...terms, name: offer.words.replace(/[ -]/g, '_'), offer, ownOptions, options }
}

function ownOptionsOf(offer: Offer, { isMessage, paging }: ToolTerms): OptionTable {
  if (offer.changes) return changeOptions
  if (isMessage) return bodyOptions
  if (paging === 'cursor' || paging === 'own') return { max: pageOptions.max }
  // a verb with `max` returns only some rows, and a search in those would miss others
  return 'max' in offer.options ? pageOptions : { ...searchOptions, ...pageOptions }
}
