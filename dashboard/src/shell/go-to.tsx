import { Button, NavLink, Stack, Text, TextInput } from '@mantine/core'
import { useDebouncedValue, useHotkeys } from '@mantine/hooks'
import { Search } from 'lucide-react'
import { type ReactNode, useState } from 'react'
import { useVerb } from '../api/queries.ts'
import { type DestinationName, kindText, nameText, placeOf } from '../parts/destinations.tsx'
import { useDialogs } from '../parts/dialog.tsx'
import { Form } from '../parts/form.tsx'
import { matchingNames, useNames } from '../parts/name-input.tsx'
import { t } from '../text/language.ts'
import { sections } from './pages.ts'
import { hrefOf } from './route.ts'

const NAMES_MAX = 5
const FOUND_MAX = 20
const TYPING_PAUSE_MS = 150

interface Target {
  readonly label: string
  readonly kind: string
  readonly href: string
}

/** Opens a page, topic, group, queue, exchange or session by its name. */
export function GoTo(): ReactNode {
  const dialogs = useDialogs()
  const open = (): void => dialogs.open({ title: t('Go to'), content: <Targets /> })
  useHotkeys([['mod+K', open]], [])
  return (
    <Button
      variant="default"
      size="xs"
      px={8}
      aria-keyshortcuts="Control+K Meta+K"
      leftSection={<Search size={14} />}
      onClick={open}
    >
      {t('Go to')}
    </Button>
  )
}

function Targets(): ReactNode {
  const { close } = useDialogs()
  const [text, setText] = useState('')
  const wanted = text.trim()
  const [topics, groups] = [useNames('topic', wanted), useNames('group', wanted)]
  const [contains] = useDebouncedValue(wanted, TYPING_PAUSE_MS)
  const search = useVerb<DestinationName>(
    'cluster search',
    { contains, max: FOUND_MAX },
    { refreshMs: false, isEnabled: contains !== '' },
  )
  const isSearching = contains !== wanted || search.isLoading
  const found = (isSearching ? undefined : search.data?.rows)?.filter(({ kind }) => kind !== 'topic') ?? []
  // a user who may not list names can still open those that it knows
  const namesOf = (all: readonly string[] | undefined): readonly string[] =>
    wanted === '' ? [] : matchingNames(all ?? [wanted], wanted).slice(0, NAMES_MAX)
  const targets: Target[] = [
    ...sections
      .map(({ page, title }) => ({ label: t(title), kind: '', href: hrefOf(page) }))
      .filter(({ label }) => label.toLowerCase().includes(wanted.toLowerCase())),
    ...namesOf(topics).map((name) => ({ label: name, kind: t('Topic'), href: hrefOf('topic', { name }) })),
    ...namesOf(groups).map((name) => ({ label: name, kind: t('Group'), href: hrefOf('group', { name }) })),
    ...found.map((each) => ({
      label: nameText(each),
      kind: kindText(each),
      href: hrefOf(placeOf(each).page, placeOf(each).params),
    })),
  ]
  // the closest match first, which Enter opens
  if (wanted !== '') targets.sort((one, other) => one.label.length - other.label.length)
  return (
    <Form
      onSubmit={() => {
        if (!targets[0]) return
        location.hash = targets[0].href
        close()
      }}
    >
      <TextInput
        data-autofocus
        label={t('Page, topic, group, queue, exchange or device')}
        value={text}
        onChange={({ target }) => setText(target.value)}
      />
      <Stack gap={0} mt="xs">
        {targets.map(({ href, kind, label }) => (
          <NavLink
            key={href}
            href={href}
            label={label}
            onClick={close}
            rightSection={
              <Text size="xs" c="dimmed">
                {kind}
              </Text>
            }
          />
        ))}
        {targets.length === 0 && !isSearching && <Text size="sm">{t('Nothing matches.')}</Text>}
      </Stack>
    </Form>
  )
}
