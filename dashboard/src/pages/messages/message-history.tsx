import { Text } from '@mantine/core'
import type { ReactNode } from 'react'
import { isMissing } from '../../api/http.ts'
import { useVerb } from '../../api/queries.ts'
import type { Maybe, MessagePlace } from '../../api/rows.ts'
import { Command } from '../../parts/command.tsx'
import { DataTable } from '../../parts/data-table.tsx'
import { NameLink } from '../../parts/links.tsx'
import { Pill, type Tone } from '../../parts/notice.tsx'
import { Panel, VerbPanel } from '../../parts/panel.tsx'
import { numberText, timeText, withLocalTimes } from '../../text/format.ts'
import { type Phrase, t, useLanguage } from '../../text/language.ts'
import { SkipButton } from './message-actions.tsx'

interface Explanation {
  readonly group: string
  readonly state: string
  readonly ahead: Maybe<number>
  readonly finding: string
  readonly command: Maybe<string>
}

const states: Readonly<Record<string, readonly [Tone, name: Phrase, reason: Phrase]>> = {
  consumed: ['good', 'Consumed', 'The offset of the group is past this message.'],
  waiting: ['warning', 'Waiting', 'The group has not finished it yet. Messages before it: {ahead}.'],
  noMembers: ['bad', 'No members', 'No consumer of the group is connected. Messages before it: {ahead}.'],
  filtered: ['plain', 'Filtered out', 'The filter of the group does not match this message.'],
  contradiction: [
    'bad',
    'Contradiction',
    'The members subscribe differently, so it may have reached none of them.',
  ],
  retrying: ['warning', 'Retrying', 'A consumer has failed, and gets the message again.'],
  deadLetter: ['bad', 'Dead letter', 'All retries have failed.'],
  disabled: ['bad', 'Disabled', 'The group may not consume.'],
  skipped: ['warning', 'Skipped', 'A reset has moved the group past it, or the group began after it.'],
  unknown: ['plain', 'Unknown', 'The broker cannot tell whether the group has consumed it.'],
}

/** For each group of the topic: has it consumed the message, and if not, why. */
export function Consumption({ place }: { readonly place: MessagePlace }): ReactNode {
  const query = useVerb<Explanation>('message explain', { ...place }, { refreshMs: false })
  return (
    <VerbPanel title={t('Was it consumed?')} query={query}>
      {(rows) => (
        <DataTable
          label={t('Was it consumed?')}
          empty={t('No group consumes this topic.')}
          rows={rows}
          pageSize={20}
          keyOf={({ group }) => group}
          columns={[
            { title: t('Group'), key: 'group', cell: ({ group }) => <NameLink page="group" name={group} /> },
            {
              title: t('State'),
              key: 'state',
              cell: ({ state }) =>
                states[state] ? <Pill tone={states[state][0]}>{t(states[state][1])}</Pill> : state,
            },
            { title: t('Reason'), kind: 'long', cell: (row) => <Reason explanation={row} /> },
            {
              title: t('Actions'),
              kind: 'actions',
              cell: ({ ahead, group, state }) =>
                ahead === 0 && state !== 'retrying' ? <SkipButton group={group} place={place} /> : null,
            },
          ]}
        />
      )}
    </VerbPanel>
  )
}

function Reason({
  explanation: { ahead, command, finding, state },
}: {
  readonly explanation: Explanation
}): ReactNode {
  // the sentence of the server has more detail, and is in English
  const reason = useLanguage() === 'en' ? undefined : states[state]?.[2]
  return (
    <>
      {reason ? t(reason, { ahead: numberText(ahead) }) : withLocalTimes(finding)}
      {reason && <Text size="xs">{withLocalTimes(finding)}</Text>}
      {command && <Command text={command} />}
    </>
  )
}

interface TraceRow {
  readonly timeMs: number
  readonly what: string
  readonly group: string
  readonly client: string
  readonly costMs?: number
  readonly result?: string
}

const TRACE_WORDS: readonly Phrase[] = ['sent', 'handler started', 'handler ended', ', retry', 'ok', 'failed']

/** Translates the fixed words of an event or result. */
function traceText(text: string): string {
  return TRACE_WORDS.reduce((translated, words) => translated.replace(words, t(words)), text)
}

/** What producers and consumers have reported about the message. */
export function Trace({ id }: { readonly id: string }): ReactNode {
  const query = useVerb<TraceRow>('trace show', { id }, { refreshMs: false, isEnabled: id !== '' })
  const empty = t(
    'No client has traced this message. That requires traceTopicEnable on the broker, and tracing in the clients.',
  )
  if (id === '' || isMissing(query.error))
    return (
      <Panel title={t('Trace')}>
        <Text size="sm" c="dimmed">
          {empty}
        </Text>
      </Panel>
    )
  return (
    <VerbPanel title={t('Trace')} query={query}>
      {(rows) => (
        <DataTable
          label={t('Trace')}
          empty={empty}
          rows={rows}
          columns={[
            { title: t('Time'), kind: 'time', cell: ({ timeMs }) => timeText(timeMs, 'milliseconds') },
            { title: t('Event'), key: 'what', cell: ({ what }) => traceText(what) },
            { title: t('Group'), key: 'group', kind: 'long' },
            { title: t('Client'), key: 'client' },
            { title: t('Result'), key: 'result', cell: ({ result }) => result && traceText(result) },
            { title: t('Duration in ms'), key: 'costMs', kind: 'number' },
          ]}
        />
      )}
    </VerbPanel>
  )
}
