import type { ReactNode } from 'react'
import { ApiError } from '../api/http.ts'
import { t } from '../text/language.ts'

export type Tone = 'good' | 'warning' | 'bad' | 'plain'

interface Toned {
  readonly tone: Tone
  readonly children: ReactNode
}

/** A state in one or two words. */
export function Pill({ tone, children }: Toned): ReactNode {
  return <span className={`pill ${tone}`}>{children}</span>
}

/** A sentence that screen readers announce. */
export function Notice({ tone, children }: Toned): ReactNode {
  return (
    <div className={`notice ${tone}`} role={tone === 'bad' ? 'alert' : 'status'}>
      {children}
    </div>
  )
}

const LINES_MAX = 5

/** Warnings or notes of a verb. Nothing if there are none. */
export function Notices({
  tone,
  lines = [],
}: {
  readonly tone: Tone
  readonly lines: readonly string[] | undefined
}): ReactNode {
  const unique = [...new Set(lines)]
  if (unique.length === 0) return null
  const more =
    unique.length > LINES_MAX ? [t('and {count} more', { count: String(unique.length - LINES_MAX) })] : []
  return <Notice tone={tone}>{[...unique.slice(0, LINES_MAX), ...more].join('\n')}</Notice>
}

/** Nothing without an error. */
export function ErrorNotice({ error }: { readonly error: unknown }): ReactNode {
  if (!(error instanceof Error)) return null
  const kind = error instanceof ApiError ? error.kind : ''
  if (kind === 'unreachable')
    return (
      <Notice tone="bad">{t('The server does not respond. Check that it runs, and your network.')}</Notice>
    )
  if (kind === 'notSupported')
    return <Notice tone="plain">{`${t('These brokers do not offer this.')}\n${error.message}`}</Notice>
  if (kind === 'noPermission')
    return <Notice tone="warning">{`${t('You have no permission for this.')}\n${error.message}`}</Notice>
  return <Notice tone="bad">{error.message}</Notice>
}
