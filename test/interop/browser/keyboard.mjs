// Hands without a mouse: whatever is used here is reached by Tab and Shift+Tab and worked by
// Enter, Space, arrows and typing. A test fails where the focus can't get, can't get away
// from, or isn't seen.

import assert from 'node:assert/strict'
import { open, tab } from './menu.mjs'

const far = 200 // steps: more than any page has

// seen are the looks of an element and of what stands for it, such as the track of a switch or
// the frame of a field with several values.
const seen = (element) => {
  const near = [element, element.parentElement, element.nextElementSibling, element.parentElement?.nextElementSibling, element.closest('label'), element.closest('.mantine-Input-input')]
  return JSON.stringify(near.filter(Boolean).map((e) => {
    const s = getComputedStyle(e)
    return [s.outlineStyle === 'none' ? '' : `${s.outlineWidth} ${s.outlineColor}`, s.boxShadow, s.borderColor, s.backgroundColor, s.left]
  }))
}

// step is one press of Tab, towards the element; it tells what has the focus then.
const where = async (element) => {
  // Mantine 9.9 checks the focus on a timer after Tab in a date field, and takes it back if another Tab came first.
  await new Promise((resolve) => setTimeout(resolve))
  const at = document.activeElement
  const name = (e) => `${e.tagName.toLowerCase()} “${(e.getAttribute('aria-label') ?? e.labels?.[0]?.textContent ?? e.textContent ?? '').trim().slice(0, 40)}”`
  const passed = (globalThis.keyboardPassed ??= { of: undefined, stops: [] })
  if (passed.of !== element) Object.assign(passed, { of: element, stops: [] })
  const parts = at.type === 'datetime-local' ? 8 : 1 // each has a stop of its own, and the calendar's button
  const again = at !== document.body && passed.stops.length >= parts && passed.stops.slice(-parts).every((stop) => stop === at)
  passed.stops.push(at)
  return { there: at === element, trapped: again, back: Boolean(element.compareDocumentPosition(at) & Node.DOCUMENT_POSITION_FOLLOWING), at: name(at), stops: [...new Set(passed.stops.map(name))].slice(0, 40).join(', ') }
}

// covered tells whether something lies over the element, or it is out of sight.
const covered = (element) => {
  const r = element.getBoundingClientRect()
  if (r.width < 4 || r.height < 4) return false // its label is what one sees
  const top = document.elementFromPoint(r.x + r.width / 2, r.y + Math.min(r.height / 2, 20))
  return !top || !(element.contains(top) || top.contains(element) || element.closest('label')?.contains(top) || element.parentElement.contains(top))
}

// reach brings the focus to what a locator names.
async function reach(window, target) {
  await target.waitFor({ state: 'attached' })
  const element = await target.elementHandle()
  const before = await element.evaluate(seen)
  let is = await element.evaluate(where)
  if (is.there) return
  for (let steps = 0; !is.there; steps++) {
    assert.ok(steps < far, `${target} can't be reached; the focus went to ${is.stops}`)
    await window.keyboard.press(is.back ? 'Shift+Tab' : 'Tab')
    is = await element.evaluate(where)
    assert.ok(!is.trapped, `the focus is trapped at ${is.at}, on the way to ${target}`)
  }
  await element.evaluate(() => { globalThis.keyboardPassed = undefined })
  for (let looks = 0; await element.evaluate(seen) === before; looks++) { // borders change colour softly
    if (looks === 100) assert.fail(`nobody sees that ${target} has the focus; it is at ${(await element.evaluate(where)).at}`)
    await window.waitForTimeout(20)
  }
  assert.ok(!(await element.evaluate(covered)), `${target} has the focus, but is out of sight`)
}

// hands use one window. Buttons, links and fields go by their names; a dialog that is open
// hides all else, as it does for people.
export function hands(window) {
  const within = async () => ((await window.getByRole('dialog').count()) ? window.getByRole('dialog').last() : window)
  const field = async (label) => (await within()).locator('input, select, textarea').filter({ visible: true }).and(window.getByLabel(new RegExp(`^${label.replace(/[()]/g, '\\$&')}( \\*)?$`))).last() // the star of what is needed
  const press = async (target) => {
    await reach(window, target)
    await window.keyboard.press('Enter')
  }
  return {
    reach: (target) => reach(window, target),
    button: async (name) => press((await within()).getByRole('button', { name, exact: true }).first()),
    link: (name) => press(window.getByRole('link', { name, exact: typeof name === 'string' }).first()),
    // open goes to a page of the menu.
    open: (page) => open(window, page, press),
    tab: (name) => tab(window, name, press),
    // write replaces what stands in fields; long texts are pasted.
    async write(fields) {
      for (const [label, text] of Object.entries(fields)) {
        await reach(window, await field(label))
        await window.keyboard.press('Control+A')
        await (text.length > 80 ? window.keyboard.insertText(text) : window.keyboard.type(text))
      }
    },
    // pick writes into a field that takes several.
    async pick(label, ...values) {
      await reach(window, await field(label))
      for (const value of values) {
        await window.keyboard.type(value)
        await window.keyboard.press('Enter')
      }
      await window.keyboard.press('Tab')
    },
    async tick(label, on = true) {
      const box = await field(label)
      await reach(window, box)
      if (await box.isChecked() !== on) await window.keyboard.press('Space')
      await window.waitForFunction(([e, on]) => e.checked === on, [await box.elementHandle(), on]) // some ask the server first
    },
    // choose takes an option of a list by the arrows.
    async choose(label, option) {
      const list = await field(label)
      await reach(window, list)
      const steps = await list.evaluate((s, option) => [...s.options].findIndex((o) => o.value === option || o.text === option) - s.selectedIndex, option)
      for (let i = 0; i < Math.abs(steps); i++) await window.keyboard.press(steps < 0 ? 'ArrowUp' : 'ArrowDown')
      assert.ok(await list.evaluate((s, option) => s.value === option || s.selectedOptions[0].text === option, option), `${option} can't be chosen`)
    },
  }
}
