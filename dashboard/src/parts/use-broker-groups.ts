import { useVerb } from '../api/queries.ts'

interface BrokerGroup {
  readonly broker: string
  readonly state: string
  readonly takesTopics: boolean
}

/** For the choices of a form. Empty outside a catalogue. */
export function useBrokerGroups(): readonly BrokerGroup[] {
  return useVerb<BrokerGroup>('cluster groups', {}, { refreshMs: false }).data?.rows ?? []
}
