// Asks in which charset a text file was saved, and shows how its letters would then read.
import { useCallback, useState } from "preact/hooks";
import { useLoad } from "../ui/async.ts";
import { FormDialog } from "../ui/Dialog.tsx";
import { SelectField } from "../ui/fields.tsx";

const CHARSETS = {
    "windows-1252": "Western European",
    "windows-1250": "Central European",
    "windows-1257": "Baltic",
    "windows-1251": "Cyrillic",
    "windows-1253": "Greek",
    "windows-1254": "Turkish",
    "windows-1255": "Hebrew",
    "windows-1256": "Arabic",
    "windows-874": "Thai",
    "windows-1258": "Vietnamese",
    shift_jis: "Japanese",
    "euc-kr": "Korean",
    gbk: "Simplified Chinese",
    big5: "Traditional Chinese",
    macintosh: "Western European, from a Mac",
};
const OPTIONS = new Map(Object.entries(CHARSETS).map(([label, name]) => [label, `${name} (${label})`]));
const SAMPLE_BYTES = 2 ** 20;
const SAMPLE_LINES = 3;
const LINE_CHARS = 200;

export function ChooseCharset({ file, answer }: { file: File; answer: (charset?: string) => void }) {
    const [charset, setCharset] = useState("windows-1252");
    const start = useLoad(useCallback(() => file.slice(0, SAMPLE_BYTES).arrayBuffer(), [file])).data;
    const lines = new TextDecoder(charset).decode(start).split(/[\r\n]/);
    const sample = lines.filter((line) => /\P{ASCII}/u.test(line)).slice(0, SAMPLE_LINES);
    return (
        <FormDialog
            title="Which charset does this file have?"
            submit="Read it"
            onSubmit={() => {
                answer(charset);
                return Promise.resolve();
            }}
            onClose={() => answer()}
        >
            <p>{file.name} was not saved as UTF-8. Choose the charset in which its letters look right.</p>
            <SelectField label="Charset" options={OPTIONS} value={charset} onChange={setCharset} />
            <p class="text" aria-label="Sample" role="note">
                {sample.map((line) => line.slice(0, LINE_CHARS)).join("\n")}
            </p>
        </FormDialog>
    );
}
