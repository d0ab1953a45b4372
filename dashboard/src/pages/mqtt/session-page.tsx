import { Text } from '@mantine/core'
import type { ReactNode } from 'react'
import { isMissing } from '../../api/http.ts'
import { useVerb } from '../../api/queries.ts'
import { ChangeForm } from '../../parts/change-form.tsx'
import { ChangeButton } from '../../parts/dialog.tsx'
import { ErrorNotice } from '../../parts/notice.tsx'
import { Facts, Figures, Page } from '../../parts/page.tsx'
import { PagedList } from '../../parts/paged-list.tsx'
import { VerbPanel } from '../../parts/panel.tsx'
import { go, useRoute } from '../../shell/route.ts'
import { bytesText, flagText, numberText, secondsText, timeText, UNKNOWN } from '../../text/format.ts'
import { t } from '../../text/language.ts'
import { type SessionRow, SessionState } from './sessions-page.tsx'

interface SessionDetails extends SessionRow {
  readonly inFlight: number
  readonly hasWill: boolean
  readonly takeovers?: number
  readonly takenFrom?: string
  readonly expirySeconds?: number
  readonly address?: string
  readonly protocol?: string
  readonly transport?: string
  readonly keepAliveSeconds?: number
}

interface SubscriptionRow {
  readonly filter: string
  readonly qos: number
  readonly isNoLocal: boolean
  readonly keepsRetain: boolean
}

export function SessionPage(): ReactNode {
  const { broker, name = '' } = useRoute().params
  const input = { session: name, broker }
  const query = useVerb<never, SessionDetails>('session show', input)
  const session = query.data?.record
  if (isMissing(query.error))
    return (
      <Page kind={t('Session')} title={name}>
        <ErrorNotice error={query.error} />
      </Page>
    )
  return (
    <Page
      kind={t('Session')}
      title={name}
      state={session && <SessionState state={session.state} />}
      actions={session && <Actions row={session} />}
    >
      <Figures
        figures={[
          [t('Backlog'), numberText(session?.backlog)],
          [t('Size'), bytesText(session?.bytes)],
          [t('Unacknowledged'), numberText(session?.inFlight)],
          [t('Dropped'), numberText(session?.dropped)],
          [t('In per second'), numberText(session?.inPerSecond)],
          [t('Out per second'), numberText(session?.outPerSecond)],
        ]}
      />
      <PagedList<SubscriptionRow>
        title={t('Subscriptions')}
        verb="session subscriptions"
        input={input}
        empty={t('No subscriptions were found.')}
        keyOf={({ filter }) => filter}
        columns={[
          { title: t('Topic filter'), key: 'filter', kind: 'code' },
          { title: 'QoS', key: 'qos', kind: 'number' },
          { title: 'No Local', key: 'isNoLocal' },
          { title: 'Retain As Published', key: 'keepsRetain' },
        ]}
      />
      <VerbPanel title={t('Client')} query={query}>
        {(_, { record }) => record && <Facts facts={factsOf(record)} />}
      </VerbPanel>
    </Page>
  )
}

function factsOf({ expirySeconds, protocol, transport, ...session }: SessionDetails): [string, string][] {
  return [
    [t('User'), session.user || UNKNOWN],
    [t('Since'), timeText(session.sinceMs)],
    [t('Address'), session.address ?? UNKNOWN],
    [t('Protocol'), protocol ? `${protocol} (${transport})` : UNKNOWN],
    [t('Keep-alive'), secondsText(session.keepAliveSeconds)],
    [t('Session expiry'), expirySeconds === undefined ? t('Never') : secondsText(expirySeconds)],
    [t('Takeovers in a row'), numberText(session.takeovers ?? 0)],
    [t('Taken over from'), session.takenFrom ?? UNKNOWN],
    [t('Will'), flagText(session.hasWill)],
  ]
}

function Actions({ row: { backlog, session, state } }: { readonly row: SessionRow }): ReactNode {
  const { broker } = useRoute().params
  const input = { session, broker }
  return (
    <>
      {state === 'connected' && (
        <ChangeButton label={t('Disconnect')}>
          <ChangeForm verb="session disconnect" input={input} action={t('Disconnect')}>
            <Text size="sm">{t('Its will is published. The client can connect again.')}</Text>
          </ChangeForm>
        </ChangeButton>
      )}
      <ChangeButton label={t('Delete')}>
        <ChangeForm
          verb="session delete"
          input={input}
          action={t('Delete')}
          confirm={session}
          onDone={() => go('sessions', { broker })}
        >
          <Text size="sm">
            {t('This cannot be undone. Messages that are lost: {count}.', { count: numberText(backlog) })}
          </Text>
        </ChangeForm>
      </ChangeButton>
    </>
  )
}
