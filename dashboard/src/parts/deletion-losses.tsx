import { type ReactNode, useEffect } from 'react'
import type { Input } from '../api/http.ts'
import { useJob } from '../api/use-job.ts'
import { Notice } from './notice.tsx'

/** What the brokers would drop, from the preview of a deletion. Nothing if they cannot count it. */
export function DeletionLosses({ verb, input }: { readonly verb: string; readonly input: Input }): ReactNode {
  const { result, start } = useJob(verb)
  // the page renders a new object each time
  const json = JSON.stringify({ ...input, preview: true })
  useEffect(() => void start(JSON.parse(json)), [start, json])
  const losses = result?.text?.match(/Lost: .*/)?.[0]
  return losses === undefined ? null : (
    <Notice tone="plain">
      <span lang="en">{losses}</span>
    </Notice>
  )
}
