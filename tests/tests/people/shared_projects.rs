//! An agent that has only the gateway's URL finds its way.

use anyhow::Result;
use serde_json::{Value, json};
use waggle_tests::world::World;

use super::{ALL, GRAPH, Member};

#[tokio::test(flavor = "multi_thread")]
async fn an_agent_learns_the_projects_that_it_may_use_and_where_each_line_is_from() -> Result<()> {
    let world = World::start()?;
    let operator = Member::operator(&world.dev)?;
    let lead = operator.hire("Lead", &ALL).await?;
    let ben = operator.hire("Ben", &GRAPH).await?;
    let seller = operator
        .issue(json!({"name": "Seller", "permissions": ["write=sales"]}))
        .await?;
    let ask = async |member: &Member, tool, arguments: Value| {
        anyhow::Ok(member.at(&world, tool, "/mcp/agent", &arguments).await?.1)
    };
    for project in ["legacy", ".personal", "shop/users/alice"] {
        lead.store(project, "fact", "The hall is cold").await?;
    }

    let list = json!({"repositories": ["sales", "merger"], "descriptions": ["sales=Prices and accounts", "merger=Talks with Initech"]});
    assert_eq!(
        lead.call("PUT /api/admin/team/repositories", list).await?["no_longer_shared"],
        json!(["legacy"])
    );
    let sales = json!({"name": "sales", "description": "Prices and accounts"});
    for (member, expected) in [
        (
            &lead,
            json!([sales, {"name": "merger", "description": "Talks with Initech"}, {"name": "legacy"}]),
        ),
        (&seller, json!([sales])),
        (&lead.for_user("shop/users/alice"), Value::Null),
    ] {
        assert_eq!(member.tool("prime_context", json!({})).await?["projects"], expected);
    }
    assert!(
        ask(&ben, "prime_context", json!({}))
            .await?
            .contains("Prices and accounts")
    );

    let fact = json!({"label": "Pro", "content": "Pro is 59 euros a seat", "node_type": "fact"});
    let reply = ask(&ben, "store_node", fact.clone()).await?;
    assert!(
        reply.contains("became_personal") && reply.contains("Prices and accounts"),
        "{reply}"
    );
    let search = json!({"query": "price of a Pro seat"});
    assert!(!ask(&lead, "query_graph", search.clone()).await?.contains("euros"));

    assert!(
        ben.at(&world, "store_node", "/mcp/agent?project=sales&agent_id=quoter", &fact)
            .await?
            .0
    );
    let found = ask(&lead, "query_graph", search).await?;
    assert!(found.contains("by Ben, project sales, agent quoter]"), "{found}");
    for name in ["quoter", "Ben"] {
        let found = ask(
            &lead,
            "query_graph",
            json!({"query": format!("What did {name} work on?"), "project": "sales"}),
        )
        .await?;
        assert!(found.contains("[by Ben, agent quoter] Pro is 59"), "{found}");
    }
    assert!(
        !lead
            .at(&world, "clear_project", "/mcp?project=sales", &json!({"confirm": true}))
            .await?
            .0
    );
    world.stop()
}
