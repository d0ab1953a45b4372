// The default theme of VitePress with the reader's own fonts, and with Mermaid's diagrams.
import { useData } from 'vitepress'
import DefaultTheme from 'vitepress/theme-without-fonts'
import { h, onMounted, ref, watch } from 'vue'
import './site.css'

/** A wide diagram shrinks to fit the page. On a phone, it keeps this width and scrolls. */
const WIDTH_MIN = 640

let drawnCount = 0

const MermaidDiagram = {
  props: ['source'],
  setup(props) {
    const [{ isDark }, element] = [useData(), ref()]
    const draw = async () => {
      const { default: mermaid } = await import('mermaid')
      mermaid.initialize({ startOnLoad: false, theme: isDark.value ? 'dark' : 'neutral' })
      const { svg } = await mermaid.render(`diagram-${drawnCount++}`, props.source)
      if (!element.value) return
      element.value.innerHTML = svg
      const drawing = element.value.firstElementChild
      drawing.style.minWidth = `${Math.min(drawing.viewBox.baseVal.width, WIDTH_MIN)}px`
    }
    onMounted(() => watch(isDark, draw, { immediate: true }))
    return () => h('div', { class: 'diagram', ref: element })
  },
}

export default {
  extends: DefaultTheme,
  enhanceApp: ({ app }) => void app.component('MermaidDiagram', MermaidDiagram),
}
