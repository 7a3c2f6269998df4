//! Reading a `/metrics` page.

use anyhow::{Context, Result};

/// The page at this admin URL, which must not ask for a credential.
pub async fn page(admin_url: &str) -> Result<String> {
    let http = crate::http_builder().build()?;
    let answer = http.get(format!("{admin_url}/metrics")).send().await?;
    let answer = answer.error_for_status().context("read the metrics")?;
    Ok(answer.text().await?)
}

/// The sum of all series of this name whose labels hold `label`; 0 where there is none yet.
pub fn sum(page: &str, name: &str, label: &str) -> f64 {
    let values = page.lines().filter_map(|line| {
        let rest = line.strip_prefix(name)?;
        // Else it is a longer name.
        let labels = rest.starts_with([' ', '{']).then_some(rest)?;
        let (labels, value) = labels.rsplit_once(' ')?;
        labels.contains(label).then(|| value.parse::<f64>().ok())?
    });
    values.sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn series_of_one_name_are_summed() {
        let page = "# TYPE a counter\na{x=\"1\"} 2\na{x=\"2\"} 3\na_b 7\nc 0.5\n";
        assert_eq!(sum(page, "a", ""), 5.0);
        assert_eq!(sum(page, "a", "x=\"2\""), 3.0);
        assert_eq!(sum(page, "c", ""), 0.5);
        assert_eq!(sum(page, "d", ""), 0.0);
    }
}
