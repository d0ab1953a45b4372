import { TextInput } from '@mantine/core'
import { type ReactNode, useState } from 'react'
import { timeText } from '../text/format.ts'

interface TimeInputProps {
  readonly label: string
  /** Milliseconds since 1970, or empty. */
  readonly value: string
  readonly onChange: (value: string) => void
  readonly isRequired?: boolean
}

/** A time in the zone of the browser. The server gets milliseconds, so its own zone does not matter. */
export function TimeInput({ label, value, onChange, isRequired = false }: TimeInputProps): ReactNode {
  // the browser keeps a time that is half typed
  const [first] = useState(value && timeText(Number(value)).replace(' ', 'T'))
  return (
    <TextInput
      type="datetime-local"
      step={1}
      label={label}
      required={isRequired}
      defaultValue={first}
      onChange={({ target }) => onChange(target.value && String(new Date(target.value).getTime()))}
    />
  )
}
