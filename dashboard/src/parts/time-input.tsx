import { ActionIcon, Menu, TextInput } from '@mantine/core'
import { History } from 'lucide-react'
import { type ReactNode, useState } from 'react'
import { timeText } from '../text/format.ts'
import { type Phrase, t } from '../text/language.ts'

const PRESETS: readonly (readonly [Phrase, minutes: number])[] = [
  ['Last 15 minutes', 15],
  ['Last hour', 60],
  ['Last 24 hours', 24 * 60],
  ['Last 7 days', 7 * 24 * 60],
]

interface TimeInputProps {
  readonly label: string
  /** Milliseconds since 1970, or empty. */
  readonly value: string
  readonly onChange: (value: string) => void
  readonly isRequired?: boolean
  /** Whether it begins a range that ends now, and so offers the usual ones. */
  readonly isStart?: boolean
}

/** A time in the zone of the browser. The server gets milliseconds, so its own zone does not matter. */
export function TimeInput({
  label,
  value,
  onChange,
  isRequired = false,
  isStart = false,
}: TimeInputProps): ReactNode {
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
      rightSection={isStart && <Presets onChange={onChange} />}
      rightSectionPointerEvents="all"
      defaultValue={field.first && timeText(Number(field.first)).replace(' ', 'T')}
      onChange={({ target }) => change(target.value)}
    />
  )
}

function Presets({ onChange }: Pick<TimeInputProps, 'onChange'>): ReactNode {
  return (
    <Menu withInitialFocusPlaceholder={false} position="bottom-end" transitionProps={{ duration: 0 }}>
      <Menu.Target>
        <ActionIcon variant="subtle" color="gray" aria-label={t('Usual ranges')}>
          <History size={16} />
        </ActionIcon>
      </Menu.Target>
      <Menu.Dropdown>
        {PRESETS.map(([name, minutes]) => (
          <Menu.Item key={name} onClick={() => onChange(String(Date.now() - minutes * 60_000))}>
            {t(name)}
          </Menu.Item>
        ))}
      </Menu.Dropdown>
    </Menu>
  )
}
