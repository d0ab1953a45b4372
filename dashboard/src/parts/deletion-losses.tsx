import { type ReactNode, useEffect } from 'react'
import type { Input } from '../api/http.ts'
import { useJob } from '../api/use-job.ts'
import { numberText } from '../text/format.ts'
import { t } from '../text/language.ts'
import { Notice } from './notice.tsx'

interface Preview {
  readonly pending: Readonly<Record<'delayed' | 'half' | 'held' | 'retries', number>> & {
    readonly isPartial: boolean
  }
}

/** The pending messages that a deletion would drop, from its preview. */
export function DeletionLosses({ verb, input }: { readonly verb: string; readonly input: Input }): ReactNode {
  const { result, start } = useJob<never, Preview>(verb)
  // the page renders a new object each time
  const json = JSON.stringify({ ...input, preview: true })
  useEffect(() => void start(JSON.parse(json)), [start, json])
  if (!result?.record) return null
  const { delayed, half, held, isPartial, retries } = result.record.pending
  if (!isPartial && delayed + half + held + retries === 0) return null
  const text = (count: number): string => {
    if (!isPartial) return numberText(count)
    return count === 0 ? t('Unknown') : t('at least {count}', { count: numberText(count) })
  }
  return (
    <Notice tone="plain">
      {t(
        'Also dropped. Delayed: {delayed}. Uncommitted: {half}. Unacknowledged: {held}. Retries: {retries}.',
        { delayed: text(delayed), half: text(half), held: text(held), retries: text(retries) },
      )}
    </Notice>
  )
}
