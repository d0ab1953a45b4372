import type { ReactNode } from 'react'
import type { MessageRow } from '../../api/rows.ts'
import { Tail } from '../../parts/tail.tsx'
import { useFields } from '../../parts/use-fields.ts'
import { FilterInputs } from './filter-inputs.tsx'
import { MessageTable } from './message-table.tsx'

/** Shows new messages as they arrive. It uses no group, so it moves no offsets. */
export function LiveTail({
  topic,
  topicInput,
}: {
  readonly topic: string
  readonly topicInput: ReactNode
}): ReactNode {
  const fields = useFields({ tags: '', sql: '', grep: '' })
  return (
    <Tail<MessageRow>
      verb="tail"
      input={{ ...fields.values, topic }}
      table={(props) => <MessageTable {...props} />}
    >
      {topicInput}
      <FilterInputs fields={fields} />
    </Tail>
  )
}
