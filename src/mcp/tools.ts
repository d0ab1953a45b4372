import type { ApiVerb } from '../admin/calls/offers.ts'
import { integer, type OptionTable, text } from '../admin/option.ts'
import type { McpToolSpec } from '../admin/verb-specs.ts'

/** An admin command, exposed as an MCP tool. */
export interface Tool extends McpToolSpec {
  /** The tool's name, such as `dlq_redrive`. */
  readonly name: string
  readonly offer: ApiVerb
  /** Options that the tool handles itself, and does not pass to the verb. */
  readonly ownOptions: OptionTable
  /** All options that a caller may pass: the command's and the tool's own. */
  readonly options: OptionTable
}

const ROW_COUNT_RANGE = { min: 1, max: 200 }
const POSITION_RANGE = { min: 0, max: 1_000_000_000 }

export const pageOptions = {
  max: integer(25, ROW_COUNT_RANGE, 'maximum number of rows'),
  skip: integer(0, POSITION_RANGE, 'rows to leave out at the start, for the next page'),
}

export const searchOptions = {
  contains: text('text', 'only rows that contain this text, such as part of a name'),
}

export const bodyOptions = {
  bodyFrom: integer(0, POSITION_RANGE, 'first character of the body, for the next part'),
}

export const changeOptions = {
  previewToken: text(
    'token',
    'leave out to get the preview. With the token of the preview, the change is made',
  ),
}

/** The command options that tools hide, because the preview token replaces them. */
const PREVIEW_OPTIONS = ['preview', 'dryRun', 'confirm']

/** Returns the tools that an MCP server offers, with the read-only ones first. */
export function toolsOf(
  offers: readonly ApiVerb[],
  { allowsChanges }: { readonly allowsChanges: boolean },
): Tool[] {
  const rank = ({ isFirst, offer }: Tool): number => (isFirst ? 0 : 1 + Number(offer.changes))
  return offers
    .flatMap((offer) =>
      offer.verb.mcp && (allowsChanges || !offer.changes) ? toolOf(offer, offer.verb.mcp) : [],
    )
    .sort((one, other) => rank(one) - rank(other))
}

function toolOf(offer: ApiVerb, terms: McpToolSpec): Tool {
  const ownOptions = ownOptionsOf(offer, terms)
  const passed = Object.entries(offer.options)
    .filter(([name]) => !PREVIEW_OPTIONS.includes(name))
    // Require the option that turns this command into a change, or the tool call would change nothing.
    .map(([name, option]) => [name, name === offer.changesWith ? { ...option, isRequired: true } : option])
  const options = { ...Object.fromEntries(passed), ...ownOptions }
  return { ...terms, name: offer.words.replace(/[ -]/g, '_'), offer, ownOptions, options }
}

function ownOptionsOf(offer: ApiVerb, { isMessage, paging }: McpToolSpec): OptionTable {
  if (offer.changes) return changeOptions
  if (isMessage) return bodyOptions
  if (paging === 'cursor' || paging === 'own') return { max: pageOptions.max }
  // Offer no search if the command has its own, or limits its rows (`max`): matches beyond the limit would be missed.
  return 'max' in offer.options || 'contains' in offer.options
    ? pageOptions
    : { ...searchOptions, ...pageOptions }
}
