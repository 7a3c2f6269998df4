// The worker that reads a Word file.
import { serve } from "./converter.ts";
import { readWord } from "./word/read.ts";

serve(readWord, () => "It is damaged, needs a password, or is no Word file. Open it in Word and save a copy as .docx.");
