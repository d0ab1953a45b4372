import { Text } from '@mantine/core'
import type { ReactNode } from 'react'
import { t } from '../text/language.ts'

/** Of a list that only grows, the page shows and exports the newest entries. */
export const LISTED_MAX = 200
export const EXPORTED_MAX = 10_000

/** Nothing if the list is complete. */
export function NewestHint({
  count,
  areOldest = false,
}: {
  readonly count: number
  readonly areOldest?: boolean
}): ReactNode {
  if (count < LISTED_MAX) return null
  return (
    <Text size="sm">
      {t(
        areOldest
          ? 'These are the oldest {count}. Search by time to see others.'
          : 'These are the newest {count}. Search by time to see others.',
        { count: String(LISTED_MAX) },
      )}
    </Text>
  )
}
