import { TextInput } from '@mantine/core'
import { type ReactNode, useState } from 'react'
import type { Input } from '../../api/http.ts'
import { NameInput } from '../../parts/name-input.tsx'
import { Page, PageTabs } from '../../parts/page.tsx'
import { SearchForm } from '../../parts/search-form.tsx'
import { TimeInput } from '../../parts/time-input.tsx'
import { useFields } from '../../parts/use-fields.ts'
import { setParams, useRoute } from '../../shell/route.ts'
import { t } from '../../text/language.ts'
import { FilterInputs } from './filter-inputs.tsx'
import { LiveTail } from './live-tail.tsx'
import { QueueInputs } from './queue-inputs.tsx'
import { BrowsedMessages, forgetPages, MessagesWithKey, MessageWithId } from './results.tsx'
import { SendButton } from './send-form.tsx'

const EMPTY = {
  topic: '',
  from: '',
  to: '',
  tags: '',
  sql: '',
  grep: '',
  key: '',
  id: '',
  broker: '',
  queue: '',
  offset: '',
}

type Name = keyof typeof EMPTY
type Way = 'time' | 'key' | 'id' | 'offset'

/** For each way to search, the fields that it requires and the others that it uses. */
const ways: Readonly<
  Record<Way, { readonly required: readonly Name[]; readonly optional: readonly Name[] }>
> = {
  time: { required: ['topic'], optional: ['from', 'to', 'tags', 'sql', 'grep'] },
  key: { required: ['topic', 'key'], optional: ['from', 'to'] },
  id: { required: ['topic', 'id'], optional: [] },
  offset: { required: ['topic', 'broker', 'queue'], optional: ['offset', 'tags', 'sql', 'grep'] },
}

/** The search is in the address, so that it can be shared, and is there after "back". */
export function MessagesPage(): ReactNode {
  const { topic = '' } = useRoute().params
  const [typed, setTyped] = useState({ over: topic, topic })
  // a typed topic stays when the tab changes, but not when the address has a new one
  const shared = {
    value: typed.over === topic ? typed.topic : topic,
    onChange: (next: string) => setTyped({ over: topic, topic: next }),
  }
  const topicInput = <NameInput kind="topic" {...shared} />
  const search = (way: Way): ReactNode => <Search way={way} topic={shared.value} topicInput={topicInput} />
  return (
    <Page title={t('Messages')} actions={<SendButton topic={shared.value} />}>
      <PageTabs
        tabs={[
          { name: 'time', title: t('By time'), content: search('time') },
          { name: 'key', title: t('By key'), content: search('key') },
          { name: 'id', title: t('By id'), content: search('id') },
          { name: 'offset', title: t('By offset'), content: search('offset') },
          {
            name: 'live',
            title: t('Live'),
            content: <LiveTail topic={shared.value} topicInput={topicInput} />,
          },
        ]}
      />
    </Page>
  )
}

interface SearchProps {
  readonly way: Way
  readonly topic: string
  readonly topicInput: ReactNode
}

function Search({ way, topic, topicInput }: SearchProps): ReactNode {
  const { params } = useRoute()
  const fields = useFields<Name>({ ...EMPTY, ...params })
  const address = JSON.stringify(params)
  const [shownAddress, setShownAddress] = useState(address)
  if (address !== shownAddress) {
    setShownAddress(address)
    fields.setAll({ ...EMPTY, ...params })
  }
  const [searchCount, setSearchCount] = useState(0)
  const { required, optional } = ways[way]
  const inputOf = (values: Readonly<Record<string, string>>): Input =>
    Object.fromEntries([...required, ...optional].map((name) => [name, values[name]?.trim()]))
  const input = inputOf(params)
  const submit = (): void => {
    const next = inputOf({ ...fields.values, topic })
    const isSame = Object.keys(next).every((name) => (next[name] ?? '') === (input[name] ?? ''))
    forgetPages()
    if (isSame) setSearchCount(searchCount + 1)
    else setParams(next)
  }
  const Results = { time: BrowsedMessages, offset: BrowsedMessages, key: MessagesWithKey, id: MessageWithId }[
    way
  ]
  return (
    <>
      <SearchForm onSubmit={submit}>
        {topicInput}
        {way === 'key' && <TextInput label={t('Key')} required {...fields.text('key')} />}
        {way === 'id' && <TextInput label={t('Message id or offset id')} required {...fields.text('id')} />}
        {way === 'offset' && <QueueInputs topic={topic} fields={fields} />}
        {way === 'offset' && (
          <TextInput label={t('From offset')} type="number" min={0} {...fields.text('offset')} />
        )}
        {optional.includes('from') && <TimeInput label={t('From')} isStart {...fields.choice('from')} />}
        {optional.includes('to') && <TimeInput label={t('Until')} {...fields.choice('to')} />}
        {optional.includes('sql') && <FilterInputs fields={fields} />}
      </SearchForm>
      {required.every((name) => input[name]) && (
        <Results key={`${searchCount} ${JSON.stringify(input)}`} input={input} />
      )}
    </>
  )
}
