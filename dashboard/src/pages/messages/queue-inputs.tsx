import { NativeSelect, TextInput } from '@mantine/core'
import { useDebouncedValue } from '@mantine/hooks'
import { type ReactNode, useEffect } from 'react'
import { useVerb } from '../../api/queries.ts'
import type { Fields } from '../../parts/use-fields.ts'
import { t } from '../../text/language.ts'

const TYPING_MS = 300

interface QueueInputsProps {
  readonly topic: string
  readonly fields: Pick<Fields<'broker' | 'queue'>, 'choice' | 'text' | 'values'>
}

/** Selects one queue of a topic. */
export function QueueInputs({ topic, fields: { choice, text, values } }: QueueInputsProps): ReactNode {
  const [typed] = useDebouncedValue(topic, TYPING_MS)
  const route = useVerb<{ readonly broker: string }>(
    'topic route',
    { topic: typed },
    { refreshMs: false, isEnabled: typed !== '' },
  )
  const routed = new Set(route.data?.rows?.map(({ broker }) => broker))
  const brokers = new Set(['', values.broker, ...routed])
  const [only] = routed.size === 1 && values.broker === '' ? routed : []
  const { onChange } = choice('broker')
  useEffect(() => {
    if (only !== undefined) onChange(only)
  }, [only, onChange])
  return (
    <>
      <NativeSelect label={t('Broker')} required data={[...brokers].sort()} {...text('broker')} />
      <TextInput label={t('Queue')} type="number" min={0} required {...text('queue')} />
    </>
  )
}
