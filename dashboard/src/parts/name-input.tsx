import { Autocomplete } from '@mantine/core'
import { type ReactNode, useMemo } from 'react'
import { asStored } from '../api/displayed.ts'
import { useVerb } from '../api/queries.ts'
import { t } from '../text/language.ts'

const SUGGESTIONS_MAX = 20

type Kind = 'topic' | 'group'

/**
 * Names of all topics or groups. Undefined while they load, and for a user who may not list them.
 * @param typed if it is a part of an alias, the names are aliases too
 */
export function useNames(kind: Kind, typed: string): readonly string[] | undefined {
  const verb = kind === 'topic' ? 'topic list' : 'group summary'
  const rows = useVerb<Readonly<Record<Kind, string>>>(verb, {}, { refreshMs: false }).data?.rows
  const isAlias = /^[\w%|-]*$/.test(typed.trim()) && /.[%|]/.test(typed.replace(/^%DLQ%/, ''))
  return useMemo(() => rows?.map((row) => (isAlias ? asStored(row) : row)[kind]), [rows, kind, isAlias])
}

/** The names that contain a text, the shortest first. */
export function matchingNames(names: readonly string[], text: string): string[] {
  const wanted = text.trim().toLowerCase()
  return names
    .filter((name) => name.toLowerCase().includes(wanted))
    .sort((one, other) => one.length - other.length)
}

interface NameInputProps {
  readonly kind: Kind
  readonly value: string
  readonly onChange: (value: string) => void
  /** Default: all names of the cluster. */
  readonly names?: readonly string[]
}

/** A required name, with suggestions. */
export function NameInput({ kind, value, onChange, names }: NameInputProps): ReactNode {
  const all = useNames(kind, value)
  const matching = matchingNames(names ?? all ?? [], value).slice(0, SUGGESTIONS_MAX)
  // a list with only the typed name would cover the next field
  const data = matching.length === 1 && matching[0] === value ? [] : matching
  return (
    <Autocomplete
      label={kind === 'topic' ? t('Topic') : t('Group')}
      required
      data={data}
      filter={({ options }) => options}
      value={value}
      onChange={(name) => onChange(name.trim())}
    />
  )
}
