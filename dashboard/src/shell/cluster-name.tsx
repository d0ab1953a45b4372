import { Text } from '@mantine/core'
import type { ReactNode } from 'react'
import { useVerb } from '../api/queries.ts'

const REFRESH_MS = 60_000

/** Tells production from staging. Nothing is shown to a user who may not list the clusters. */
export function ClusterName(): ReactNode {
  const { data } = useVerb<{ readonly cluster: string }>('cluster list', {}, { refreshMs: REFRESH_MS })
  const names = data?.rows?.map(({ cluster }) => cluster).join(', ')
  if (!names) return null
  return (
    <Text size="xs" fw={600} lh={1.1} lineClamp={2} title={names} style={{ overflowWrap: 'anywhere' }}>
      {names}
    </Text>
  )
}
