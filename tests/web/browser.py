"""Headless Chromium as a person uses it: finds things by what they say, clicks, types, waits for what appears."""
import os
import re

from selenium import webdriver
from selenium.common.exceptions import ElementClickInterceptedException, StaleElementReferenceException, WebDriverException
from selenium.webdriver.chrome.service import Service
from selenium.webdriver.common.action_chains import ActionChains
from selenium.webdriver.common.by import By
from selenium.webdriver.common.keys import Keys

from testkit.cloud import until

WAIT_S = int(os.environ.get('WEB_WAIT_S', 40))
HERE = os.path.dirname(os.path.abspath(__file__))
AXE = os.path.join(HERE, '../../dashboard/node_modules/axe-core/axe.min.js')
HEADLESS_SHELL = '/usr/lib/chromium/chromium-headless-shell'   # Chromium without its own window and services, which cost CPU.
PICTURES = os.environ.get('WEB_PICTURES')
# The pages that are tabs beside one of the navigation.
TABS = {**dict.fromkeys(('all-backups', 'schedules', 'restores', 'backups', 'protection', 'targets'), 'recovery-points'),
        **dict.fromkeys(('iam-users', 'iam-groups', 'iam', 'iam-test'), 'iam-keys')}
WIDE, NARROW = (1280, 800), (390, 800)


class Browser:
    def __init__(self, url, downloads, width=1280, height=800):
        options = webdriver.ChromeOptions()
        options.binary_location = HEADLESS_SHELL
        for argument in ('--no-sandbox', '--disable-gpu', '--disable-dev-shm-usage', '--lang=en', '--accept-lang=en',
                         '--force-prefers-reduced-motion', '--disable-smooth-scrolling',   # Animations are drawn by the CPU.
                         '--window-size=%d,%d' % (width, height)):
            options.add_argument(argument)
        options.set_capability('goog:loggingPrefs', {'browser': 'ALL'})
        self.driver = webdriver.Chrome(options=options, service=Service('/usr/bin/chromedriver'))
        self.driver.set_script_timeout(120)
        self.driver.execute_cdp_cmd('Browser.setDownloadBehavior', {'behavior': 'allow', 'downloadPath': downloads})
        self.findings, self.audited_pages, self.audited_dialogs = [], set(), set()
        with open(os.path.join(HERE, 'page.js')) as f:
            self.driver.execute_cdp_cmd('Page.addScriptToEvaluateOnNewDocument', {'source': f.read()})
        self.resize(WIDE)
        self.driver.get(url)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.driver.quit()

    def until(self, what, look, seconds=WAIT_S):
        """The first thing that look() gives which counts as true. Pages draw themselves anew: what is gone in the middle is looked for again."""
        last = ''

        def found():
            nonlocal last
            try:
                return look()
            except (StaleElementReferenceException, WebDriverException) as e:
                if 'disconnected' in str(e):
                    raise
                last = ' (%s)' % e.msg
        return until(lambda: '%s: not there%s. The page says:\n%s' % (what, last, self.text()[:2000]), found, seconds)

    def js(self, script, *arguments):
        return self.driver.execute_script(script, *arguments)

    def resize(self, size):
        self.size = size
        self.driver.execute_cdp_cmd('Emulation.setDeviceMetricsOverride', {'width': size[0], 'height': size[1], 'deviceScaleFactor': 1, 'mobile': False})

    def text(self):
        return self.js('return document.body.innerText')

    def sees(self, text, seconds=WAIT_S):
        self.until(text, lambda: text in self.text(), seconds)

    def find(self, css, text=None, seconds=WAIT_S):
        """The last visible one: dialogs are behind pages in the document."""
        return self.until('%s %s' % (css, text or ''), lambda: self.js('return test.find(...arguments)', css, text), seconds)

    def click(self, text, css='button, a, label.button, summary'):
        def attempt():
            element = self.js('return test.find(...arguments)', ':is(%s):not(:disabled)' % css, text)
            return element and self.hit(element)
        self.until('a click on %s' % (text or css), attempt)

    def hit(self, element):
        """A real click. Notices lie over the page's corner and are closed when they are in the way."""
        try:
            element.click()
        except ElementClickInterceptedException:
            for button in self.driver.find_elements(By.CSS_SELECTOR, '.notice:not(.bad) button'):
                button.click()
            self.js('arguments[0].scrollIntoView({ block: "center", inline: "center" })', element)
            element.click()
        return True

    def press(self, action):
        """The control with this id, such as '@keys.create'."""
        self.click(None, '[data-action="%s"]' % action)

    def open(self, page):
        """A page by its path, through the navigation."""
        if page in TABS:
            self.open(TABS[page])
            self.click(None, '.tabs a[href="#/%s"]' % page)
            self.find('.tabs a[href="#/%s"][aria-current]' % page)
            return
        link = '.side .links a[href="#/%s"]' % page
        self.until(link, lambda: self.driver.find_elements(By.CSS_SELECTOR, link))
        if self.size == NARROW:
            self.press('@frame.menu')
        for folded in self.driver.find_elements(By.CSS_SELECTOR, '.group:has(a[href="#/%s"]) > [aria-expanded=false]' % page):
            folded.click()
        self.click(None, link)
        self.until('the page ' + page, lambda: self.driver.find_elements(By.CSS_SELECTOR, link + '[aria-current]'))

    def fill(self, **values):
        """By the fields' names. A select takes part of an option's text, checks a list of texts, pairs a dict."""
        for name, value in values.items():
            if isinstance(value, dict):
                self.fill_pairs(name, value)
            elif isinstance(value, list):
                self.fill_checks(name, value)
            else:
                self.fill_field(name, value)

    def fill_field(self, name, value):
        field, kind, used = self.until(name, lambda: self.js(
            'const e = [...document.getElementsByName(arguments[0])].findLast(e => e.type); return e && [e, e.type, !!e.value]', name))
        if kind == 'select-one':
            self.choose(field, value)
        elif kind == 'checkbox':
            if field.is_selected() != value:
                field.click()
        elif kind == 'file':
            field.send_keys(value)
        elif kind == 'date':
            self.js('arguments[0].value = arguments[1]; arguments[0].dispatchEvent(new Event("input"))', field, value)
        else:
            self.write(field, str(value), used)

    def write(self, field, text, used=True):
        """Replaces a field's text. It is inserted in one piece, as by pasting; a final newline is the Enter key."""
        self.js('arguments[0].focus(); arguments[0].select()', field)
        enter = text.endswith('\n') and field.tag_name == 'input'
        text = text[:-1] if enter else text
        if text:
            self.driver.execute_cdp_cmd('Input.insertText', {'text': text})
        elif used:
            field.send_keys(Keys.DELETE)
        if enter:
            field.send_keys(Keys.ENTER)

    def choose(self, select, text):
        script = 'const [{ options }, text] = arguments; return [...options].find(o => o.text === text) ?? [...options].find(o => o.text.includes(text))'
        self.until('the option ' + text, lambda: self.js(script, select, text)).click()

    def fill_checks(self, name, texts):
        labels = '[data-checks="%s"] label' % name
        for text in texts:
            self.find(labels, text)
        for label in self.driver.find_elements(By.CSS_SELECTOR, labels):
            if label.find_element(By.TAG_NAME, 'input').is_selected() != (label.text.strip() in texts):
                label.click()

    def fill_pairs(self, name, pairs):
        """Sets these keys and leaves the others; None removes one."""
        box = self.find('[data-pairs="%s"]' % name)
        look = 'return [...arguments[0].querySelectorAll(":scope > div")].find(row => row.firstChild.value === arguments[1])?.children'
        for key, value in pairs.items():
            row = self.js(look, box, key)
            if value is None:
                row[2].click()
                continue
            if not row:
                if not self.js(look, box, ''):
                    self.press('@pairs.add')
                row = self.until('an empty row', lambda: self.js(look, box, ''))
                self.write(row[0], key)
            self.write(row[1], value)

    def type(self, keys, pause=0.5):
        """To whatever has the focus."""
        ActionChains(self.driver).send_keys(keys).pause(pause).perform()

    def submit(self, text=None, seconds=60):
        """Audits the question that is open, answers it, and waits until it has gone."""
        self.send(text)
        self.until('the end of the question', lambda: not self.js('return document.querySelector("dialog form[data-sent]")'), seconds)

    def send(self, text=None):
        form = self.find('dialog form')
        self.until('the choices of the question', lambda: self.js(
            'arguments[0].dataset.sent = ""; return !arguments[0].querySelector("[aria-busy=true]")', form))
        self.audit_dialog()
        self.click(text, 'dialog button' if text else 'dialog [type=submit]')

    def refused(self, text):
        """Submits the question, expects this error in it, and cancels."""
        self.send()
        self.until('the error ' + text, lambda: text in self.find('dialog .trouble').text)
        self.cancel()

    def cancel(self):
        self.press('@dialog.cancel')
        self.until('no question', lambda: not self.driver.find_elements(By.CSS_SELECTOR, 'dialog form'))

    def dismiss(self):
        """Audits and closes a dialog that only shows something."""
        self.find('[data-action="@dialog.close"]')
        self.audit_dialog()
        self.press('@dialog.close')

    def confirm(self, *names):
        """Submits a destructive question, which must list these names."""
        listed = self.until('the names in the question', lambda: self.js(
            'return [...document.querySelectorAll("dialog .names li")].map(e => e.textContent)'))
        missing = [name for name in names if not any(name in entry for entry in listed)]
        assert not missing, 'the question names %s, not %s' % (listed, missing)
        self.submit()

    def row(self, name, seconds=WAIT_S):
        """The row of a list that has this title, or else begins with it."""
        return self.until('a row ' + name, lambda: self.js('return test.rows(arguments[0])', name), seconds)[0]

    def gone(self, name, seconds=WAIT_S):
        self.until('a list without ' + name, lambda: self.js(
            'return !document.querySelector(".rows[aria-busy=true]") && !test.rows(arguments[0]).length', name), seconds)

    def row_says(self, name, text, seconds=WAIT_S):
        self.until('%s in the row of %s' % (text, name), lambda: text in self.js('return test.rows(arguments[0])[0]?.innerText ?? ""', name), seconds)

    def act(self, name, action):
        """An entry of a row's menu, by its id or its text. With no name, of the menu in the page's head."""
        item = ('[role=menuitem][data-action="%s"]' % action, None) if action.startswith('@') else ('[role=menuitem]', action)
        opener = 'return (arguments[0] === null ? document.querySelector(".head") : test.rows(arguments[0])[0])?.querySelector("[aria-haspopup][aria-expanded=false]")'

        def attempt():
            closed = self.js(opener, name)
            if closed:
                self.hit(closed)
            entry = self.js('return test.find(...arguments)', *item)
            return entry and self.hit(entry)
        self.until('%s in the menu of %s' % (action, name), attempt)

    def offered(self, name=None):
        """The ids of the visible controls; with a name, those in that row's menu."""
        if name is None:
            return set(self.js('return test.offered()'))
        openers = self.row(name).find_elements(By.CSS_SELECTOR, '[aria-haspopup]')
        if not openers:
            return set()
        self.hit(openers[0])
        ids = self.js('return [...arguments[0].children].map(e => e.dataset.action)', self.find('[role=menu]'))
        self.type(Keys.ESCAPE, 0)
        return set(ids)

    def clipboard(self):
        self.driver.set_permissions('clipboard-read', 'granted')
        self.find('.copy small', 'Copied')
        return self.js('return navigator.clipboard.readText()')

    def token(self):
        return self.js('return JSON.parse(sessionStorage["ringstack.session"] ?? "{}").token ?? ""')

    def pressed(self):
        return self.js('return test.pressed()')

    def picture(self, name):
        if PICTURES:
            os.makedirs(PICTURES, exist_ok=True)
            self.driver.save_screenshot(os.path.join(PICTURES, name + '.png'))

    def audit(self, name):
        """The page in view at both widths: axe-core, no sideways scrolling, and pictures. Findings fail the test at its end."""
        self.until('the end of loading', lambda: self.js('return test.loaded()'))
        self.inspect(name, None)
        self.audited_pages.add(self.js('return location.hash.split("/")[1] || "overview"'))

    def audit_dialog(self):
        """Once for each action that opens one."""
        name = self.js("""const dialog = [...document.querySelectorAll('dialog')].at(-1)
                          return dialog.querySelector('form')?.dataset.askedBy ?? dialog.querySelector('h2').textContent""")
        if name not in self.audited_dialogs:
            self.audited_dialogs.add(name)
            self.inspect('dialog-' + re.sub(r'[^\w.]+', '-', name).strip('-')[:60], 'dialog')

    def inspect(self, name, css):
        if not self.js('return !!window.axe'):
            with open(AXE) as f:
                self.js(f.read())
        for size in (NARROW, WIDE) if self.size == WIDE else (WIDE, NARROW):
            self.resize(size)
            found = self.js('return test.violations(arguments[0]).then(found => [...found, ...test.overflowing().map(tag => tag + " scrolls sideways")])', css)
            self.findings += ['%s at %d px: %s' % (name, size[0], finding) for finding in found]
            self.picture(name if size == WIDE else name + '-narrow')

    def take_findings(self):
        findings, self.findings = self.findings, []
        return findings

    def complaints(self):
        """What the browser logged as an error of the page: scripts that failed, and what the security policy refused."""
        return [e['message'] for e in self.driver.get_log('browser') if e['level'] == 'SEVERE' and 'Failed to load resource' not in e['message']]


def downloaded(browser, path):
    """The bytes of a file that the browser has finished writing."""
    browser.until('the file ' + path, lambda: os.path.exists(path) and not os.path.exists(path + '.crdownload'))
    with open(path, 'rb') as f:
        return f.read()
