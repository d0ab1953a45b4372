import { Checkbox, NativeSelect, Textarea, TextInput } from '@mantine/core'
import type { ReactNode } from 'react'
import { ChangeForm } from '../../parts/change-form.tsx'
import type { Column } from '../../parts/columns.ts'
import { DataTable } from '../../parts/data-table.tsx'
import { ChangeButton } from '../../parts/dialog.tsx'
import { Page, PageTabs } from '../../parts/page.tsx'
import { PagedList } from '../../parts/paged-list.tsx'
import { SearchForm } from '../../parts/search-form.tsx'
import { Tail } from '../../parts/tail.tsx'
import { useFields } from '../../parts/use-fields.ts'
import { setParams, useRoute } from '../../shell/route.ts'
import { flagText } from '../../text/format.ts'
import { t } from '../../text/language.ts'
import { BODY_BYTES, contentColumns, type ListedMessage } from '../messages/listed-message.tsx'
import { RetainedTree } from './retained-tree.tsx'

interface MessageRow extends ListedMessage {
  readonly topicName: string
  readonly receivedMs: number
  readonly qos: number
  readonly isRetained: boolean
}

export function MqttMessagesPage(): ReactNode {
  const send = (
    <ChangeButton look="main" label={t('Send a message')}>
      <SendForm />
    </ChangeButton>
  )
  return (
    <Page title={t('MQTT messages')} actions={send}>
      <PageTabs
        tabs={[
          { name: 'tree', title: t('Tree'), content: <RetainedTree /> },
          { name: 'retained', title: t('Retained messages'), content: <Retained /> },
          { name: 'live', title: t('Live'), content: <Live /> },
        ]}
      />
    </Page>
  )
}

function Retained(): ReactNode {
  const { broker, filter = '#' } = useRoute().params
  const { text, values } = useFields({ filter })
  const input = { topicFilter: filter, broker }
  const remove = (
    <ChangeButton label={t('Delete')}>
      <ChangeForm
        verb="retained delete"
        input={input}
        action={t('Delete')}
        confirm={filter}
        preview={({ result }) => result?.text}
      />
    </ChangeButton>
  )
  return (
    <>
      <SearchForm onSubmit={() => setParams(values)}>
        <TextInput required label={t('Topic filter')} {...text('filter')} />
      </SearchForm>
      <PagedList<MessageRow>
        title={t('Retained messages')}
        verb="retained list"
        input={{ ...input, bodyBytes: BODY_BYTES }}
        refreshMs={false}
        empty={t('No retained messages were found.')}
        keyOf={({ topicName }) => topicName}
        columns={columns()}
        actions={remove}
      />
    </>
  )
}

function Live(): ReactNode {
  const { broker, filter = '#' } = useRoute().params
  const { text, values } = useFields({ topicFilter: filter })
  return (
    <Tail<MessageRow>
      verb="mqtt tail"
      input={{ ...values, broker, bodyBytes: BODY_BYTES }}
      table={(props) => <DataTable label={t('Messages')} columns={columns()} {...props} />}
    >
      <TextInput required label={t('Topic filter')} {...text('topicFilter')} />
    </Tail>
  )
}

function SendForm(): ReactNode {
  const { broker } = useRoute().params
  const { flag, text, values } = useFields({ topicName: '', body: '', qos: '1', retain: 'false' })
  return (
    <ChangeForm verb="mqtt send" input={{ ...values, broker }} action={t('Send')}>
      <TextInput
        data-autofocus
        required
        label={t('Topic')}
        placeholder="home/lamp/set"
        {...text('topicName')}
      />
      <Textarea required label={t('Body')} rows={6} resize="vertical" {...text('body')} />
      <NativeSelect label="QoS" data={['0', '1', '2']} {...text('qos')} />
      <Checkbox label={t('Retain')} {...flag('retain')} />
    </ChangeForm>
  )
}

function columns(): Column<MessageRow>[] {
  return [
    { title: t('Topic'), key: 'topicName', kind: 'long' },
    { title: t('Time'), key: 'receivedMs', kind: 'time' },
    { title: 'QoS', key: 'qos', kind: 'number' },
    ...contentColumns<MessageRow>((row) => [
      [t('Topic'), row.topicName],
      [t('Retain'), flagText(row.isRetained)],
    ]),
  ]
}
