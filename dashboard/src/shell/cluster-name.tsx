import { Text } from '@mantine/core'
import type { ReactNode } from 'react'
import { useVerb } from '../api/queries.ts'

const REFRESH_MS = 60_000
/** What the header of a phone has room for. */
const LENGTH_MAX = 32

/** Tells production from staging. Nothing is shown to a user who may not list the clusters. */
export function ClusterName(): ReactNode {
  const { data } = useVerb<{ readonly cluster: string }>('cluster list', {}, { refreshMs: REFRESH_MS })
  const names = data?.rows?.map(({ cluster }) => cluster).join(', ')
  if (!names) return null
  return (
    <Text size="xs" fw={600} lh={1.1} title={names}>
      {names.length > LENGTH_MAX ? `${names.slice(0, LENGTH_MAX - 1)}…` : names}
    </Text>
  )
}
