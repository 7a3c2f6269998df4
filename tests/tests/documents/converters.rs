//! Converted files, through the program's own child process and the real `pdftotext`. `pandoc` only writes some of them.

use std::io::{Cursor, Write as _};

use anyhow::{Result, ensure};
use serde_json::{Value, json};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use waggle_tests::company::Caller;

use super::{IMPORT, Office, attempt};

/// A PDF of one page with these drawing commands. Readers rebuild the missing table of offsets.
fn pdf(commands: &str) -> String {
    format!(
        "%PDF-1.4\n1 0 obj <</Type /Catalog /Pages 2 0 R>> endobj\n2 0 obj <</Type /Pages /Kids [3 0 R] /Count 1>> endobj\n\
         3 0 obj <</Type /Page /Parent 2 0 R /MediaBox [0 0 600 800] /Contents 4 0 R \
         /Resources <</Font <</F <</Type /Font /Subtype /Type1 /BaseFont /Helvetica>>>>>>>> endobj\n\
         4 0 obj <</Length {}>> stream\n{commands}\nendstream endobj\ntrailer <</Root 1 0 R>>\n%%EOF\n",
        commands.len()
    )
}

/// Versions of Poppler pad a column differently.
fn narrowed(text: &str) -> String {
    let mut narrow = text.to_owned();
    while narrow.contains("    ") {
        narrow = narrow.replace("    ", "   ");
    }
    narrow
}

#[tokio::test(flavor = "multi_thread")]
async fn each_kind_is_read_and_a_bad_file_stops_no_other() -> Result<()> {
    let office = Office::start().await?;
    office.write("secret.txt", "Not for anybody.")?;
    let frame = format!("<iframe src=\"{}\"></iframe>", office.path("secret.txt").display());
    office.write(
        "wiki/page.html",
        format!("<h1>Pets</h1><p>Dogs are welcome.</p><script>x()</script>{frame}"),
    )?;
    office.write("days.md", "# Days\n\nWe have 25 days.\n")?;
    for kind in ["docx", "odt"] {
        let (code, _, errors) = attempt(office.command("pandoc", &format!("days.md -o wiki/days.{kind}"))).await?;
        ensure!(code == 0, "{errors}");
    }
    let table = "BT /F 12 Tf 72 700 Td (Oslo) Tj 200 0 Td (90) Tj -200 -14 Td (Lyon) Tj 200 0 Td (70) Tj ET";
    office.write("wiki/lunch.pdf", pdf(table))?;
    office.write("wiki/scan.pdf", pdf("72 72 100 100 re f"))?;
    office.write("wiki/broken.docx", "no archive")?;
    let expected = [
        "days.docx › Days\nWe have 25 days.",
        "days.odt › Days\nWe have 25 days.",
        "lunch.pdf\nOslo   90\nLyon   70",
        "page.html › Pets\nDogs are welcome.",
    ];

    let (_, report, errors) = attempt(office.waggle(&office.cara, &format!("{IMPORT} wiki"))?).await?;
    let texts = async || anyhow::Ok(Vec::from_iter(office.texts().await?.iter().map(|text| narrowed(text))));
    assert_eq!(texts().await?, expected, "{report} {errors}");
    let skipped = report["skipped"].to_string();
    assert!(
        skipped.contains("broken.docx") && skipped.contains("may be a scan"),
        "{skipped}"
    );

    // A machine without Poppler names it, and takes no page away.
    let mut bare = office.waggle(&office.cara, &format!("{IMPORT} --yes wiki"))?;
    bare.env("PATH", office.path("nothing"));
    let (code, report, _) = attempt(bare).await?;
    let skipped = report["skipped"].to_string();
    assert!(
        code != 0 && !skipped.contains("days.") && skipped.contains("poppler-utils"),
        "{report}"
    );
    assert_eq!(texts().await?, expected);
    Ok(())
}

/// The archive, with the word MARK in one of its files replaced.
fn with_xml(archive: &[u8], name: &str, xml: &str) -> Result<Vec<u8>> {
    let mut archive = zip::ZipArchive::new(Cursor::new(archive))?;
    let body = std::io::read_to_string(archive.by_name(name)?)?;
    let mut copy = zip::ZipWriter::new(Cursor::new(Vec::new()));
    for number in 0..archive.len() {
        if Some(number) != archive.index_for_name(name) {
            copy.raw_copy_file(archive.by_index_raw(number)?)?;
        }
    }
    copy.start_file(name, zip::write::SimpleFileOptions::default())?;
    copy.write_all(body.replace("MARK", xml).as_bytes())?;
    Ok(copy.finish()?.into_inner())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_text_box_is_read_once_after_its_paragraph() -> Result<()> {
    let office = Office::start().await?;
    office.write("days.md", "We haveMARK 25 days.\n\nAsk early.\n")?;
    let boxed = "<w:txbxContent><w:p><w:pPr><w:pStyle w:val='Heading1'/></w:pPr>\
                 <w:r><w:t>R&amp;D has 30.</w:t></w:r></w:p></w:txbxContent>";
    let of_word = format!(
        "</w:t></w:r><w:r><mc:AlternateContent xmlns:mc='http://schemas.openxmlformats.org/markup-compatibility/2006'>\
         <mc:Choice><w:drawing>{boxed}</w:drawing></mc:Choice><mc:Fallback><w:pict>{boxed}</w:pict></mc:Fallback>\
         </mc:AlternateContent></w:r><w:del><w:r><w:pict>{boxed}</w:pict></w:r></w:del><w:r><w:t xml:space='preserve'>"
    );
    let of_writer = "<draw:frame><draw:text-box><text:p>R&amp;D has 30.</text:p></draw:text-box></draw:frame>";
    for (file, body, xml) in [
        ("days.docx", "word/document.xml", of_word.as_str()),
        ("days.odt", "content.xml", of_writer),
    ] {
        let (code, _, errors) = attempt(office.command("pandoc", &format!("days.md -o {file}"))).await?;
        ensure!(code == 0, "{errors}");
        office.write(
            &format!("wiki/{file}"),
            with_xml(&std::fs::read(office.path(file))?, body, xml)?,
        )?;
    }
    office.import("wiki").await?;
    let expected =
        ["days.docx", "days.odt"].map(|file| format!("{file}\nWe have 25 days.\n\nR&D has 30.\n\nAsk early."));
    assert_eq!(office.texts().await?, expected);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_table_keeps_its_header_and_a_footnote_its_heading() -> Result<()> {
    let office = Office::start().await?;
    office.write(
        "a.md",
        "# Days\n\nWe have 25.^[Except interns.]\n\n# Lunch\n\n|City|Rate|\n|-|-|\n|Oslo|90|\n",
    )?;
    std::fs::create_dir(office.path("wiki"))?;
    let mut expected = Vec::new();
    for file in ["a.docx", "a.odt"] {
        let (code, _, errors) = attempt(office.command("pandoc", &format!("a.md -o wiki/{file}"))).await?;
        ensure!(code == 0, "{errors}");
        expected.push(format!("{file} › Days\nWe have 25.[^1]\n\n[^1]: Except interns."));
        expected.push(format!("{file} › Lunch\n| City | Rate |\n|---|---|\n| Oslo | 90 |"));
    }
    office.import("wiki").await?;
    // One of the two has a bold header.
    let texts = Vec::from_iter(office.texts().await?.iter().map(|text| text.replace("**", "")));
    assert_eq!(texts, expected);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_folders_new_kinds_are_read_only_on_request() -> Result<()> {
    let office = Office::start().await?;
    office.write("wiki/a.md", "Lunch is at noon.")?;
    office.write("wiki/pay.csv", b"Role;Pay\nK\xf6chin;90\n")?;
    office.write("wiki/old.doc", "")?;
    let run = async |options: &str| attempt(office.waggle(&office.cara, &format!("{IMPORT} {options}"))?).await;
    let (code, report, _) = run("wiki").await?;
    let skipped = report["skipped"].to_string();
    assert!(
        code == 0 && skipped.contains("--include csv") && skipped.contains("save it as .docx"),
        "{report}"
    );
    assert_eq!(office.texts().await?.len(), 1);

    let expected = [
        "a.md\nLunch is at noon.",
        "pay.csv\n| Role | Pay |\n|---|---|\n| Köchin | 90 |",
    ];
    let (code, report, _) = run("--include csv wiki").await?;
    let reason = report["skipped"].to_string();
    assert!(
        code != 0 && reason.contains("line 2") && reason.contains("--encoding"),
        "{report}"
    );
    let (_, report, _) = run("--include csv,vtt --encoding latin1 wiki").await?;
    assert!(report["warnings"].to_string().contains("windows-1252"), "{report}");
    assert_eq!(office.texts().await?, expected);
    // The stored page stays while its file is refused.
    run("wiki").await?;
    assert_eq!(office.texts().await?, expected);
    Ok(())
}

/// Each of its cells repeats one long text, which only the parser multiplies.
#[cfg(target_os = "linux")]
fn swollen_workbook() -> Result<Vec<u8>> {
    let space = "xmlns='http://schemas.openxmlformats.org/spreadsheetml/2006/main'";
    let kinds = "http://schemas.openxmlformats.org/officeDocument/2006/relationships";
    let row = format!("<row>{}</row>", "<c t='s'><v>0</v></c>".repeat(100));
    let mut archive = zip::ZipWriter::new(Cursor::new(Vec::new()));
    for (name, xml) in [
        (
            "workbook.xml",
            format!("<workbook {space} xmlns:r='{kinds}'><sheets><sheet name='A' r:id='a'/></sheets></workbook>"),
        ),
        (
            "_rels/workbook.xml.rels",
            format!(
                "<Relationships xmlns='http://schemas.openxmlformats.org/package/2006/relationships'>\
                 <Relationship Id='a' Type='{kinds}/worksheet' Target='a.xml'/></Relationships>"
            ),
        ),
        (
            "sharedStrings.xml",
            format!("<sst {space}><si><t>{}</t></si></sst>", "a".repeat(1 << 20)),
        ),
        (
            "a.xml",
            format!(
                "<worksheet {space}><sheetData>{}</sheetData></worksheet>",
                row.repeat(30)
            ),
        ),
    ] {
        archive.start_file(format!("xl/{name}"), zip::write::SimpleFileOptions::default())?;
        archive.write_all(xml.as_bytes())?;
    }
    Ok(archive.finish()?.into_inner())
}

#[cfg(target_os = "linux")]
#[tokio::test(flavor = "multi_thread")]
async fn a_swollen_file_is_refused_under_the_memory_limit() -> Result<()> {
    let office = Office::start().await?;
    let (status, reply) = upload(&office.cara, "handbook&path=a.xlsx", swollen_workbook()?).await?;
    assert!(status == 400 && reply.to_string().contains("MiB of memory"), "{reply}");
    office.write("wiki/a.md", "Lunch is at noon.")?;
    office.write("wiki/swollen.xlsx", swollen_workbook()?)?;
    let (code, report, _) = attempt(office.waggle(&office.cara, &format!("{IMPORT} --include xlsx wiki"))?).await?;
    assert!(
        code != 0 && report["skipped"].to_string().contains("MiB of memory"),
        "{report}"
    );
    assert_eq!(office.texts().await?, ["a.md\nLunch is at noon."]);
    Ok(())
}

const CONVERT: &str = "/api/sources/convert?source=wiki&project=";

async fn upload(caller: &Caller, query: &str, bytes: impl Into<Vec<u8>>) -> Result<(u16, Value)> {
    let request = waggle_tests::http_builder()
        .build()?
        .post(format!("{}{CONVERT}{query}", caller.urls[0]));
    let response = request.bearer_auth(&caller.key).body(bytes.into()).send().await?;
    Ok((
        response.status().as_u16(),
        serde_json::from_slice(&response.bytes().await?)?,
    ))
}

#[tokio::test(flavor = "multi_thread")]
async fn the_gateway_converts_for_those_who_may_write() -> Result<()> {
    let office = Office::start().await?;
    let file = &b"Role;Pay\nK\xf6chin;90\n"[..];
    let (status, reply) = upload(&office.cara, "handbook&path=pay.csv", file).await?;
    assert_eq!((status, &reply["field"]), (400, &json!("encoding")), "{reply}");
    let (_, reply) = upload(&office.cara, "handbook&path=pay.csv&encoding=windows-1252", file).await?;
    assert_eq!(reply["text"], "| Role | Pay |\n|---|---|\n| Köchin | 90 |\n");
    assert!(
        reply["reader"].is_string() && office.texts().await?.is_empty(),
        "{reply}"
    );
    for path in ["a.docx", "a.pdf", "a.exe"] {
        let (status, reply) = upload(&office.cara, &format!("handbook&path={path}"), "no archive").await?;
        assert_eq!((status, &reply["field"]), (400, &json!("path")), "{reply}");
    }

    office
        .ben
        .set_members(json!({"name": "board", "add": [office.ben.id]}))
        .await?;
    let read_only = json!({"name": "rules", "everybody_reads": true, "add": [office.ben.id]});
    office.ben.set_members(read_only).await?;
    for project in ["board", "rules"] {
        let query = format!("{project}&path=a.csv");
        let (_, refusal) = upload(&office.cara, &query, "a,b").await?;
        assert_eq!(refusal["error_code"], "not_a_member", "{project}");
        assert_eq!(upload(&office.ben, &query, "a,b").await?.0, 200, "{project}");
    }

    // The refusal comes before any byte of the file.
    let address = office.cara.urls[0].trim_start_matches("http://");
    let mut socket = tokio::net::TcpStream::connect(address).await?;
    let head = format!(
        "POST {CONVERT}handbook&path=a.docx HTTP/1.1\r\nHost: {address}\r\nX-API-Key: {}\r\nContent-Length: {}\r\n\r\n",
        office.cara.key,
        101 << 20
    );
    socket.write_all(head.as_bytes()).await?;
    let mut start = [0; 12];
    socket.read_exact(&mut start).await?;
    assert_eq!(&start, b"HTTP/1.1 413");
    Ok(())
}
