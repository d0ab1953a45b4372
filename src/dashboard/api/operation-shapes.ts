import { count, listOf, objectOf, text, time, yesOrNo } from './fields.ts'

const state = text('running, cancelling, done or cancelled')

/** The shapes of the operations that grow and shrink a cluster. */
export const operationShapes = {
  OperationPlan: objectOf({
    id: count('the number of the operation. Absent in a preview, and if there is nothing to do'),
    title: text(),
    steps: listOf(text('a step, for people')),
    notes: listOf(text('what else to know or do')),
    state,
    isMissing: yesOrNo('there was nothing to delete'),
  }),
  Operation: objectOf({
    ...{ id: count(), operation: text('its title'), type: text('its command, such as balance'), state },
    ...{ done: count('finished steps, while it runs'), steps: count('all steps, while it runs') },
    bytesLeft: count('an estimate of what it must still copy'),
    ...{ ...time('started', 'when it began'), ...time('ended', 'when it ended') },
    waitsFor: listOf(text('a sentence')),
  }),
}
