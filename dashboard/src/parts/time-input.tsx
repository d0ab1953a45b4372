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
  // the browser keeps a time that is half typed. A value from elsewhere replaces the field
  const [field, setField] = useState({ value, first: value, count: 0 })
  if (value !== field.value) setField({ value, first: value, count: field.count + 1 })
  const change = (text: string): void => {
    const next = text && String(new Date(text).getTime())
    setField({ ...field, value: next })
    onChange(next)
  }
  return (
    <TextInput
      key={field.count}
      type="datetime-local"
      step={1}
      label={label}
      required={isRequired}
      defaultValue={field.first && timeText(Number(field.first)).replace(' ', 'T')}
      onChange={({ target }) => change(target.value)}
    />
  )
}
