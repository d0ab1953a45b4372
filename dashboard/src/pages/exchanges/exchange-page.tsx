import type { ReactNode } from 'react'
import { isMissing } from '../../api/http.ts'
import { useVerb } from '../../api/queries.ts'
import { ChangeButton } from '../../parts/dialog.tsx'
import { ErrorNotice, Notice, Pill } from '../../parts/notice.tsx'
import { Figures, Page } from '../../parts/page.tsx'
import { useRoute } from '../../shell/route.ts'
import { numberText } from '../../text/format.ts'
import { t } from '../../text/language.ts'
import { Bindings } from '../queues/bindings.tsx'
import { Definition } from '../queues/definition.tsx'
import { DeleteButton, type Item, SendForm } from '../queues/item.tsx'
import type { ExchangeRow } from './exchanges-page.tsx'

export function ExchangePage(): ReactNode {
  const { name = '', vhost = '/' } = useRoute().params
  const item: Item = { kind: 'exchange', name, vhost }
  const query = useVerb<never, ExchangeRow>('exchange show', { exchange: name, vhost })
  const type = query.data?.record?.type
  if (isMissing(query.error))
    return (
      <Page kind={t('Exchange')} title={name}>
        <ErrorNotice error={query.error} />
      </Page>
    )
  const actions = (
    <>
      <ChangeButton label={t('Send a message')}>
        <SendForm {...item} />
      </ChangeButton>
      {!name.startsWith('amq.') && (
        <DeleteButton {...item} effect={t('Its bindings are deleted too. Queues keep their messages.')} />
      )}
    </>
  )
  return (
    <Page
      kind={t('Exchange')}
      title={name}
      state={type && <Pill tone="plain">{type}</Pill>}
      actions={actions}
    >
      <Figures
        figures={[
          [t('Published'), numberText(query.data?.record?.published)],
          [t('In per second'), numberText(query.data?.record?.inPerSecond)],
          [t('Unroutable'), numberText(query.data?.record?.unroutable)],
          [t('Unroutable per second'), numberText(query.data?.record?.unroutablePerSecond)],
        ]}
      />
      {name === 'amq.default' ? (
        <Notice tone="plain">{t('The routing key of a message is the name of its queue.')}</Notice>
      ) : (
        <>
          <Bindings vhost={vhost} exchange={name} />
          <Bindings title={t('From other exchanges')} vhost={vhost} kind="exchange" destination={name} />
        </>
      )}
      <Definition query={query} />
    </Page>
  )
}
