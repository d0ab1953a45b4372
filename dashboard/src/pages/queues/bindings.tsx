import { NativeSelect, Text, TextInput } from '@mantine/core'
import type { ReactNode } from 'react'
import { ChangeForm } from '../../parts/change-form.tsx'
import { ChangeButton } from '../../parts/dialog.tsx'
import { PagedList } from '../../parts/paged-list.tsx'
import { useFields } from '../../parts/use-fields.ts'
import { t } from '../../text/language.ts'
import { type Item, ItemLink } from './item.tsx'

type BindingRow = {
  readonly vhost: string
  readonly exchange: string
  readonly kind: Item['kind']
  readonly destination: string
  readonly routingKey: string
  readonly arguments: string
  readonly argumentMap: object
}

/** Selects bindings, and fills the form for a new one. */
type Ends = Pick<BindingRow, 'vhost'> & Partial<Pick<BindingRow, 'exchange' | 'kind' | 'destination'>>

interface BindingsProps extends Ends {
  readonly title?: string
  readonly contains?: string | undefined
}

export function Bindings({ title = t('Bindings'), contains, ...ends }: BindingsProps): ReactNode {
  const { vhost } = ends
  return (
    <PagedList<BindingRow>
      title={title}
      verb="binding list"
      input={{ ...ends, contains }}
      empty={t('No bindings were found.')}
      keyOf={(row) => JSON.stringify(row)}
      actions={
        <ChangeButton look="row" label={t('Add a binding')}>
          <BindForm {...ends} />
        </ChangeButton>
      }
      columns={[
        {
          title: t('Exchange'),
          key: 'exchange',
          cell: ({ exchange }) => <ItemLink kind="exchange" name={exchange} vhost={vhost} />,
        },
        { title: t('Routing key'), key: 'routingKey', kind: 'code' },
        {
          title: t('Destination'),
          key: 'destination',
          cell: ({ destination, kind }) => <ItemLink kind={kind} name={destination} vhost={vhost} />,
        },
        {
          title: t('Type'),
          key: 'kind',
          cell: ({ kind }) => (kind === 'queue' ? t('Queue') : t('Exchange')),
        },
        { title: t('Arguments'), key: 'arguments', kind: 'code' },
        { title: t('Actions'), kind: 'actions', cell: (row) => <UnbindButton {...row} /> },
      ]}
    />
  )
}

function BindForm(ends: Ends): ReactNode {
  const { values, text } = useFields({
    exchange: '',
    kind: 'queue',
    destination: '',
    routingKey: '',
    arguments: '',
    ...ends,
  })
  const kinds = [
    { value: 'queue', label: t('Queue') },
    { value: 'exchange', label: t('Exchange') },
  ]
  return (
    <ChangeForm verb="binding create" input={values} action={t('Create')}>
      <TextInput data-autofocus required label={t('Exchange')} {...text('exchange')} />
      <TextInput label={t('Routing key')} {...text('routingKey')} />
      <TextInput required label={t('Destination')} {...text('destination')} />
      <NativeSelect label={t('Type')} data={kinds} {...text('kind')} />
      <TextInput label={t('Arguments')} placeholder="x-match=all,region=eu" {...text('arguments')} />
    </ChangeForm>
  )
}

function UnbindButton({
  argumentMap,
  destination,
  exchange,
  kind,
  routingKey,
  vhost,
}: BindingRow): ReactNode {
  const input = { exchange, destination, kind, routingKey, vhost, arguments: JSON.stringify(argumentMap) }
  return (
    <ChangeButton look="row" label={t('Unbind')}>
      <ChangeForm verb="binding delete" input={input} action={t('Unbind')}>
        <Text size="sm">
          {t('{destination} no longer gets these messages from {exchange}.', { destination, exchange })}
        </Text>
      </ChangeForm>
    </ChangeButton>
  )
}
